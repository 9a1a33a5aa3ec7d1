#include "search.h"

#include "protocol.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { concurrent_locks = 256, path_size = 256 };

// While the search runs, only the thread that runs the C client's callbacks uses this.
static struct {
    sem_t done;
    zhandle_t *session;
    char **locks;
    long count, started, finished, held;
} state;

static void require(int status) {
    if (status == ZOK) return;
    fprintf(stderr, "floor: a request of the search failed: %s\n", zerror(status));
    exit(1);
}

static void list_next_lock(void);

static void finish_lock(void) {
    if (state.started < state.count) list_next_lock();
    if (++state.finished == state.count) sem_post(&state.done);
}

static void holder_read(int status, const char *value, int length, const struct Stat *stat, const void *context) {
    (void)value, (void)length, (void)stat, (void)context;
    require(status);
    state.held++;
    finish_lock();
}

static void lock_listed(int status, const struct String_vector *names, const void *lock) {
    require(status);
    for (int i = 0; i < names->count; i++) {
        if (!strstr(names->data[i], "-lock-")) continue;
        char path[2 * path_size];
        snprintf(path, sizeof path, "%s/%s", (const char *)lock, names->data[i]);
        return require(zoo_aget(state.session, path, 0, holder_read, NULL));
    }
    finish_lock();
}

static void list_next_lock(void) {
    const char *lock = state.locks[state.started++];
    require(zoo_aget_children(state.session, lock, 0, lock_listed, lock));
}

static void parent_listed(int status, const struct String_vector *names, const void *parent) {
    require(status);
    state.count = names->count;
    state.locks = calloc(names->count, sizeof *state.locks);
    for (int i = 0; i < names->count; i++) {
        state.locks[i] = malloc(path_size);
        snprintf(state.locks[i], path_size, "%s/%s", (const char *)parent, names->data[i]);
    }
    while (state.started < state.count && state.started < concurrent_locks) list_next_lock();
    if (state.count == 0) sem_post(&state.done);
}

void search_locks(zhandle_t *session, const char *parent) {
    memset(&state, 0, sizeof state);
    state.session = session;
    sem_init(&state.done, 0, 0);
    int64_t start = now();
    require(zoo_aget_children(session, parent, 0, parent_listed, parent));
    sem_wait(&state.done);
    reply(&(answer){.grants = state.held, .elapsed = now() - start});
    for (long i = 0; i < state.count; i++) free(state.locks[i]);
    free(state.locks);
}
