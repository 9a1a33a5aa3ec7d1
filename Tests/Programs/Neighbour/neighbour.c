// Simulates a third-party library that calls the C client's synchronous API directly. See NeighbourTests.
#include <stdatomic.h>
#include <string.h>
#include <unistd.h>
#include <zookeeper/zookeeper.h>

static atomic_int connected;

static void watch(zhandle_t *handle, int type, int state, const char *path, void *context) {
    if (type == ZOO_SESSION_EVENT && state == ZOO_CONNECTED_STATE) connected = 1;
}

// Opens a session. Returns NULL if it does not connect within ten seconds.
void *neighbour_open(const char *servers) {
    connected = 0;
    zhandle_t *handle = zookeeper_init(servers, watch, 10000, 0, 0, 0);
    for (int i = 0; handle && !connected && i < 1000; i++) usleep(10000);
    return connected ? handle : 0;
}

// Writes a znode and reads it back, `rounds` times. Returns the number of rounds that read the correct value.
int neighbour_work(void *handle, const char *path, int rounds) {
    int good = 0;
    zoo_create(handle, path, "", 0, &ZOO_OPEN_ACL_UNSAFE, 0, 0, 0);
    for (int i = 0; i < rounds; i++) {
        int found = -1, length = sizeof found;
        if (zoo_set(handle, path, (const char *)&i, sizeof i, -1) != ZOK) continue;
        if (zoo_get(handle, path, 0, (char *)&found, &length, 0) == ZOK && found == i) good++;
    }
    return good;
}

int neighbour_close(void *handle) { return zookeeper_close(handle); }
