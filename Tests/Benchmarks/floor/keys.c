#include "keys.h"

#include "protocol.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

// A transaction has the writes of at most `group_size` tasks, or deletes at most that many unused key paths.
enum { group_size = 32, path_size = 256 };

// As long as the package's znode name.
static const char contender_name[] = "_c_01234567-89ab-cdef-0123-456789abcdef-lock-";

typedef struct task {
    // The keys that remain are those from `key` up to `end`.
    long key, end;
    char path[path_size];
    // The holder's znode, or an empty string while the task has no lock.
    char node[2 * path_size];
    int64_t started_at;
    struct task *next;
} task;

// The state of one round. While it runs, only the thread that runs the C client's callbacks uses it.
typedef struct {
    sem_t done;
    zhandle_t *session;
    const char *parent;
    // The tasks that have a write to send.
    task *ready;
    int ready_count, in_flight;
    char unused_paths[group_size][path_size];
    int unused_count;
    int64_t *times, began_at, ended_at;
    long grants, expected;
} round_state;

typedef struct {
    round_state *round;
    task *members[group_size];
    int member_count, count;
    zoo_op_t operations[4 * group_size + 1];
    zoo_op_result_t results[4 * group_size + 1];
    bool is_release[group_size];
    struct Stat stat;
} transaction;

static void completed(int status, const void *context);

static void require(int status) {
    if (status == ZOK) return;
    fprintf(stderr, "floor: a transaction on new keys failed: %s\n", zerror(status));
    exit(1);
}

static transaction *begin(round_state *round) {
    transaction *t = malloc(sizeof *t);
    if (!t) require(ZSYSTEMERROR);
    t->round = round;
    t->member_count = t->count = 0;
    return t;
}

static void commit(transaction *t) {
    t->round->in_flight++;
    require(zoo_amulti(t->round->session, t->count, t->operations, t->results, completed, t));
}

// Like the package, this first creates and deletes a placeholder. The result of a create in a transaction has no zxid, so the
// fencing token comes from writing to the first placeholder.
static void add_entry(transaction *t, task *each, bool reads_token) {
    snprintf(each->path, sizeof each->path, "%s/key-%ld", t->round->parent, each->key);
    snprintf(each->node, sizeof each->node, "%s/%s0000000000", each->path, contender_name);
    zoo_create_op_init(&t->operations[t->count++], each->path, "", 0, &ZOO_OPEN_ACL_UNSAFE, ZOO_PERSISTENT, NULL, 0);
    zoo_create_op_init(&t->operations[t->count++], each->node, "", 0, &ZOO_OPEN_ACL_UNSAFE, ZOO_EPHEMERAL, NULL, 0);
    if (reads_token) zoo_set_op_init(&t->operations[t->count++], each->node, "", 0, -1, &t->stat);
    zoo_delete_op_init(&t->operations[t->count++], each->node, -1);
    zoo_create_op_init(&t->operations[t->count++], each->node, owner_record, strlen(owner_record), &ZOO_OPEN_ACL_UNSAFE,
                       ZOO_EPHEMERAL, NULL, 0);
}

// Sends full groups, and a smaller one if no response is pending that could fill it.
static void send_ready(round_state *round) {
    while (round->ready_count >= group_size || (round->ready_count > 0 && round->in_flight == 0)) {
        transaction *t = begin(round);
        bool has_entry = false;
        while (round->ready && t->member_count < group_size) {
            task *each = round->ready;
            round->ready = each->next;
            round->ready_count--;
            t->is_release[t->member_count] = each->node[0];
            if (each->node[0]) {
                zoo_delete_op_init(&t->operations[t->count++], each->node, -1);
            } else {
                add_entry(t, each, !has_entry);
                has_entry = true;
            }
            t->members[t->member_count++] = each;
        }
        commit(t);
    }
}

static void delete_unused_paths(round_state *round) {
    transaction *t = begin(round);
    while (round->unused_count > 0) {
        zoo_delete_op_init(&t->operations[t->count++], round->unused_paths[--round->unused_count], -1);
    }
    commit(t);
}

static void make_ready(round_state *round, task *each) {
    each->next = round->ready;
    round->ready = each;
    round->ready_count++;
}

static void record_release(round_state *round, task *each) {
    round->ended_at = now();
    round->times[round->grants++] = round->ended_at - each->started_at;
    strcpy(round->unused_paths[round->unused_count++], each->path);
    if (round->unused_count == group_size || round->grants == round->expected) delete_unused_paths(round);
    each->node[0] = 0;
    each->started_at = round->ended_at;
    if (++each->key < each->end) make_ready(round, each);
}

static void completed(int status, const void *context) {
    require(status);
    transaction *t = (transaction *)context;
    round_state *round = t->round;
    round->in_flight--;
    for (int member = 0; member < t->member_count; member++) {
        if (t->is_release[member]) record_release(round, t->members[member]);
        else make_ready(round, t->members[member]);
    }
    free(t);
    send_ready(round);
    if (round->in_flight == 0) sem_post(&round->done);
}

// Starts the round on the thread that runs the callbacks.
static void started(int status, const struct Stat *stat, const void *context) {
    (void)stat;
    require(status);
    round_state *round = (round_state *)context;
    round->began_at = now();
    for (task *each = round->ready; each; each = each->next) each->started_at = round->began_at;
    send_ready(round);
}

void lock_new_keys(zhandle_t *session, const char *request, const char *parent) {
    long task_count = request_number(request, "tasks", 1), cycles = request_number(request, "cycles", 100);
    if (request_number(request, "hot_keys", 0) != 0 || task_count < 1 || cycles < 1) {
        return reply_error("the C baseline needs at least one task and one cycle, and no hot keys");
    }
    round_state round = {.session = session, .parent = parent, .expected = task_count * cycles};
    sem_init(&round.done, 0, 0);
    round.times = calloc(round.expected, sizeof *round.times);
    task *tasks = calloc(task_count, sizeof *tasks);
    for (long index = 0; index < task_count; index++) {
        tasks[index].key = index * cycles;
        tasks[index].end = tasks[index].key + cycles;
        make_ready(&round, &tasks[index]);
    }
    require(zoo_aexists(session, parent, 0, started, &round));
    sem_wait(&round.done);
    // As for the package, the time does not include deleting the last key paths.
    reply(&(answer){
        .times = round.times, .count = round.grants, .grants = round.grants, .elapsed = round.ended_at - round.began_at});
    free(round.times);
    free(tasks);
}
