#define _GNU_SOURCE
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdbool.h>
#include <sys/eventfd.h>
#include <unistd.h>
#include <zookeeper/zookeeper.h>

void loop_add(zhandle_t *);

enum { most_sessions = 256 };

static struct {
    zhandle_t *handle;
    int socket;
    // Something was written to it that has not left.
    bool owes;
} sessions[most_sessions];
static int count, bell = -1;
static pthread_mutex_t lock = PTHREAD_RECURSIVE_MUTEX_INITIALIZER_NP;
static __thread bool is_loop;

static void set(int socket, int option, int value) {
    if (socket >= 0) setsockopt(socket, IPPROTO_TCP, option, &value, sizeof value);
}

// What the kernel has kept back leaves with this.
static void send_all(void) {
    for (int i = 0; i < count; i++) {
        if (sessions[i].owes) set(sessions[i].socket, TCP_NODELAY, 1);
        sessions[i].owes = false;
    }
}

void loop_enter(zhandle_t *handle) {
    pthread_mutex_lock(&lock);
    for (int i = 0; i < count; i++) sessions[i].owes |= sessions[i].handle == handle;
}

void loop_leave(zhandle_t *handle) {
    (void)handle;
    if (!is_loop) send_all();
    pthread_mutex_unlock(&lock);
}

static void *run(void *unused) {
    (void)unused;
    is_loop = true;
    struct pollfd waits[most_sessions + 1];
    for (;;) {
        int timeout = 1000;
        pthread_mutex_lock(&lock);
        int known = count;
        for (int i = 0; i < known; i++) {
            int socket = -1, interest = 0;
            struct timeval wait = {1, 0};
            zookeeper_interest(sessions[i].handle, &socket, &interest, &wait);
            if (socket != sessions[i].socket) set(socket, TCP_CORK, 1);
            sessions[i].socket = socket;
            sessions[i].owes = true;
            waits[i] = (struct pollfd){socket, (interest & ZOOKEEPER_READ ? POLLIN : 0) | (interest & ZOOKEEPER_WRITE ? POLLOUT : 0), 0};
            int milliseconds = wait.tv_sec * 1000 + wait.tv_usec / 1000;
            if (milliseconds < timeout) timeout = milliseconds;
        }
        send_all();
        pthread_mutex_unlock(&lock);
        waits[known] = (struct pollfd){bell, POLLIN, 0};
        poll(waits, known + 1, timeout);
        uint64_t rings;
        if (waits[known].revents && read(bell, &rings, sizeof rings) < 0) continue;
        pthread_mutex_lock(&lock);
        for (int i = 0; i < known; i++) {
            int ready = (waits[i].revents & ~POLLOUT ? ZOOKEEPER_READ : 0) | (waits[i].revents & POLLOUT ? ZOOKEEPER_WRITE : 0);
            if (ready) zookeeper_process(sessions[i].handle, ready);
        }
        pthread_mutex_unlock(&lock);
    }
    return NULL;
}

void loop_add(zhandle_t *handle) {
    if (bell < 0) {
        bell = eventfd(0, EFD_NONBLOCK);
        pthread_t thread;
        pthread_create(&thread, NULL, run, NULL);
    }
    pthread_mutex_lock(&lock);
    sessions[count].socket = -1;
    sessions[count++].handle = handle;
    pthread_mutex_unlock(&lock);
    uint64_t once = 1;
    if (write(bell, &once, sizeof once) < 0) _exit(1);
}

void loop_stop(void) {
    pthread_mutex_lock(&lock);
    // A corked socket would delay the request that closes its session by 200 ms.
    for (int i = 0; i < count; i++) set(sessions[i].socket, TCP_CORK, 0);
}

typedef struct {
    sem_t done;
    int status;
} answer;

static void created(int status, const char *path, const void *context) {
    (void)path;
    answer *a = (answer *)context;
    a->status = status;
    sem_post(&a->done);
}

int zoo_create(
    zhandle_t *handle, const char *path, const char *value, int length, const struct ACL_vector *acl, int mode, char *name, int size) {
    (void)name, (void)size;
    answer a;
    sem_init(&a.done, 0, 0);
    loop_enter(handle);
    int status = zoo_acreate(handle, path, value, length, acl, mode, created, &a);
    loop_leave(handle);
    if (status != ZOK) return status;
    sem_wait(&a.done);
    return a.status;
}
