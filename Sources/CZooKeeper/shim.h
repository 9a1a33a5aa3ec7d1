#ifndef CZOOKEEPER_SHIM_H
#define CZOOKEEPER_SHIM_H

// Only the function table and its loader have nullability annotations.
#pragma clang diagnostic ignored "-Wnullability-completeness"

#if !__has_include(<zookeeper/zookeeper.h>)
#error "The headers of ZooKeeper's C client are missing. Install them: apt install libzookeeper-mt-dev"
#endif
#include <zookeeper/zookeeper.h>

#include <dlfcn.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <semaphore.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "imports.h"
#include "security.h"

// The C client's symbols that this package uses. The library is not linked, so add a symbol here before using it.
#define CZK_FUNCTIONS(X)                                                                                                   \
    X(is_unrecoverable) X(zoo_acreate2_ttl) X(zoo_add_auth) X(zoo_adelete) X(zoo_aget_acl) X(zoo_amulti)                   \
    X(zoo_aremove_watches) X(zoo_aset) X(zoo_aset_acl) X(zoo_async) X(zoo_awexists) X(zoo_awget) X(zoo_awget_children2)    \
    X(zoo_check_op_init) X(zoo_client_id) X(zoo_create_op_init) X(zoo_delete_op_init) X(zoo_deterministic_conn_order)      \
    X(zoo_get_current_server) X(zoo_recv_timeout) X(zoo_set_debug_level) X(zoo_set_op_init) X(zoo_set_servers)             \
    X(zoo_set_servers_resolution_delay) X(zoo_state) X(zookeeper_close) X(zookeeper_get_connected_host)                    \
    X(zookeeper_init2) X(zookeeper_interest) X(zookeeper_process)
#define CZK_CONSTANTS(X)                                                                                                   \
    X(ZOOKEEPER_READ) X(ZOOKEEPER_WRITE) X(ZOO_ASSOCIATING_STATE) X(ZOO_AUTH_FAILED_STATE) X(ZOO_CONNECTED_STATE)          \
    X(ZOO_CONNECTING_STATE) X(ZOO_EXPIRED_SESSION_STATE) X(ZOO_NOTCONNECTED_STATE) X(ZOO_READONLY_STATE)                   \
    X(ZOO_CHANGED_EVENT) X(ZOO_CHILD_EVENT) X(ZOO_CREATED_EVENT) X(ZOO_DELETED_EVENT) X(ZOO_SESSION_EVENT)                 \
    X(ZOO_CONTAINER) X(ZOO_EPHEMERAL) X(ZOO_EPHEMERAL_SEQUENTIAL) X(ZOO_PERSISTENT) X(ZOO_PERSISTENT_SEQUENTIAL)           \
    X(ZOO_PERSISTENT_SEQUENTIAL_WITH_TTL) X(ZOO_PERSISTENT_WITH_TTL)

struct czk_client {
#define X(name) __typeof__(&name) _Nonnull name;
    CZK_FUNCTIONS(X)
#undef X
#define X(name) int name;
    CZK_CONSTANTS(X)
#undef X
};

// Fills the table from a loaded library. Returns the name of the first missing symbol, or NULL on success.
static inline const char *_Nullable czk_bind(void *_Nonnull library, struct czk_client *_Nonnull client) {
    void *symbol;
#define X(name)                                                                                                            \
    if (!(symbol = dlsym(library, #name))) return #name;                                                                   \
    client->name = (__typeof__(&name))symbol;
    CZK_FUNCTIONS(X)
#undef X
#define X(name)                                                                                                            \
    if (!(symbol = dlsym(library, #name))) return #name;                                                                   \
    client->name = *(const int *)symbol;
    CZK_CONSTANTS(X)
#undef X
    return NULL;
}

// The system headers declare these only if _GNU_SOURCE is defined.
int dup3(int descriptor, int replaced, int flags);
int pipe2(int descriptors[2], int flags);
int sem_clockwait(sem_t *semaphore, clockid_t clock, const struct timespec *due);

// Wrappers for fcntl and prctl, which are variadic.
static inline int czk_close_on_exec(int descriptor) { return fcntl(descriptor, F_SETFD, FD_CLOEXEC); }

static inline int czk_duplicate(int descriptor) { return fcntl(descriptor, F_DUPFD_CLOEXEC, 3); }

static inline void czk_name_thread(const char *name) { prctl(PR_SET_NAME, name, 0, 0, 0); }

// `name` must have room for 16 bytes.
static inline void czk_thread_name(char *name) { prctl(PR_GET_NAME, name, 0, 0, 0); }

#endif
