#ifndef CZOOKEEPER_SHIM_H
#define CZOOKEEPER_SHIM_H

// Only the function table and its loader have nullability annotations.
#pragma clang diagnostic ignored "-Wnullability-completeness"

#if __has_include(<zookeeper/zookeeper_version.h>)
#include <zookeeper/zookeeper_version.h>
#endif

// Up to 3.5, the version is a set of numbers. Later it is a string.
#if !__has_include(<zookeeper/zookeeper.h>)
#error "The headers of ZooKeeper's C client, 3.8 or later, are missing. Install them (apt install libzookeeper-mt-dev), or enable the package trait NIOTransport, which needs no C client."
#elif !defined(ZOO_VERSION)
#error "The installed ZooKeeper C client is too old. Install 3.8 or later (Debian 12 and Ubuntu 24.04 have it), or enable the package trait NIOTransport, which needs no C client."
#else
_Static_assert(
    __builtin_strncmp(ZOO_VERSION, "3.6.", 4) != 0,
    "The installed ZooKeeper C client is too old. Install 3.8 or later, or enable the package trait NIOTransport, which needs no C client.");

// Include this first, so that Swift attributes the system's types to one module.
#include "support.h"

#include <zookeeper/zookeeper.h>

// The C client's symbols that this package uses. The library is not linked, so add a symbol here before using it.
#define CZK_FUNCTIONS(X)                                                                                                   \
    X(is_unrecoverable) X(zoo_acreate2_ttl) X(zoo_add_auth) X(zoo_adelete) X(zoo_aget_acl) X(zoo_amulti)                   \
    X(zoo_aremove_all_watches) X(zoo_aremove_watches) X(zoo_aset) X(zoo_aset_acl) X(zoo_async) X(zoo_awexists)             \
    X(zoo_awget) X(zoo_awget_children2)                                                                                    \
    X(zoo_check_op_init) X(zoo_client_id) X(zoo_create_op_init) X(zoo_delete_op_init) X(zoo_deterministic_conn_order)      \
    X(zoo_recv_timeout) X(zoo_set_debug_level) X(zoo_set_op_init) X(zoo_set_servers_resolution_delay) X(zoo_state)         \
    X(zookeeper_close) X(zookeeper_init2) X(zookeeper_interest) X(zookeeper_process)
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

// Before 3.10.1, the header declares a pointer to the callback, although the C client calls that pointer itself
// (ZOOKEEPER-5126). A `void *` converts to the type in either header.
static inline int czk_remove_all_watches(
    struct czk_client client, zhandle_t *handle, const char *path, ZooWatcherType type, int local,
    void_completion_t completion, const void *context) {
    return client.zoo_aremove_all_watches(handle, path, type, local, (void *)completion, context);
}

#endif
#endif
