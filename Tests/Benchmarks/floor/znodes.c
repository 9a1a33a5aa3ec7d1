#include "znodes.h"

#include "protocol.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { listings = 20, path_size = 256 };

// The state of the current round. While it runs, only the thread that runs the C client's callbacks uses it.
static struct {
    sem_t done;
    zhandle_t *session;
    const char *parent;
    char operation[16];
    long count, tasks, remaining;
    int64_t began_at;
} state;

static const char data[100];

static void require(int status) {
    if (status == ZOK) return;
    fprintf(stderr, "floor: a request for a znode failed: %s\n", zerror(status));
    exit(1);
}

static bool is(const char *operation) { return strcmp(state.operation, operation) == 0; }

static void count_down(void) {
    if (--state.remaining == 0) sem_post(&state.done);
}

static void send_request(long number);

static void finished(int status, const struct Stat *stat, const void *number) {
    (void)stat;
    require(status);
    send_request((long)number + state.tasks);
    count_down();
}

static void write_znode(long number) {
    char path[path_size];
    snprintf(path, sizeof path, "%s/%ld", state.parent, number);
    require(zoo_aset(state.session, path, data, sizeof data, -1, finished, (void *)number));
}

static void was_read(int status, const char *value, int length, const struct Stat *stat, const void *number) {
    (void)value, (void)length;
    if (status == ZOK && is("watches")) write_znode((long)number);
    else finished(status, stat, number);
}

static void changed(zhandle_t *session, int type, int status, const char *path, void *context) {
    (void)session, (void)status, (void)path, (void)context;
    if (type == ZOO_CHANGED_EVENT) count_down();
}

static void send_request(long number) {
    if (number >= state.count) return;
    if (is("writes")) return write_znode(number);
    char path[path_size];
    snprintf(path, sizeof path, "%s/%ld", state.parent, number);
    require(zoo_awget(state.session, path, is("watches") ? changed : NULL, NULL, was_read, (void *)number));
}

static void listed(int status, const struct String_vector *names, const void *context) {
    require(status == ZOK && names->count != state.count ? ZDATAINCONSISTENCY : status);
    if (state.remaining > 1) require(zoo_aget_children(state.session, state.parent, 0, listed, context));
    count_down();
}

// Starts the round on the thread that runs the callbacks.
static void started(int status, const struct Stat *stat, const void *context) {
    (void)stat;
    require(status);
    state.began_at = now();
    if (is("listings")) return require(zoo_aget_children(state.session, state.parent, 0, listed, context));
    for (long task = 0; task < state.tasks; task++) send_request(task);
}

void use_znodes(zhandle_t *session, const char *request, const char *parent) {
    state.session = session;
    state.parent = parent;
    state.count = request_number(request, "count", 1);
    state.tasks = request_number(request, "tasks", 1);
    request_text(request, "operation", state.operation, sizeof state.operation);
    // A watched znode is done after both the response to its write and its event.
    state.remaining = is("listings") ? listings : is("watches") ? 2 * state.count : state.count;
    sem_init(&state.done, 0, 0);
    require(zoo_aexists(session, parent, 0, started, NULL));
    sem_wait(&state.done);
    reply(&(answer){.grants = state.count, .elapsed = (now() - state.began_at) / (is("listings") ? listings : 1)});
}
