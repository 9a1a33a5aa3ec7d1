// The C client's single-threaded build, as this package uses it: one loop does the work of all sessions, and what is asked for meanwhile leaves
// when all that has come is dealt with. Included in place of the C client's header.
#ifndef LOOP_H
#define LOOP_H

#include <zookeeper/zookeeper.h>

// A handle may be used by one thread at a time: each call holds the one lock there is, and the loop does so as well.
void loop_enter(zhandle_t *);
void loop_leave(zhandle_t *);

#define LOOP_CALL(session, call)      \
    ({                                \
        loop_enter(session);          \
        int loop_status = call;       \
        loop_leave(session);          \
        loop_status;                  \
    })

#define zoo_acreate2(session, ...) LOOP_CALL(session, zoo_acreate2(session, __VA_ARGS__))
#define zoo_adelete(session, ...) LOOP_CALL(session, zoo_adelete(session, __VA_ARGS__))
#define zoo_aexists(session, ...) LOOP_CALL(session, zoo_aexists(session, __VA_ARGS__))
#define zoo_aget(session, ...) LOOP_CALL(session, zoo_aget(session, __VA_ARGS__))
#define zoo_aset(session, ...) LOOP_CALL(session, zoo_aset(session, __VA_ARGS__))
#define zoo_awget(session, ...) LOOP_CALL(session, zoo_awget(session, __VA_ARGS__))
#define zoo_aget_children(session, ...) LOOP_CALL(session, zoo_aget_children(session, __VA_ARGS__))
#define zoo_amulti(session, ...) LOOP_CALL(session, zoo_amulti(session, __VA_ARGS__))

// What the threaded build has, and this one has not.
int zoo_create(zhandle_t *, const char *path, const char *value, int length, const struct ACL_vector *, int mode, char *, int);
// Has the loop do the work of the handle from now on.
void loop_add(zhandle_t *);
// Stops the loop permanently, so that the caller can close the handles.
void loop_stop(void);

#endif
