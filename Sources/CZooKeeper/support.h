#ifndef CZOOKEEPER_SUPPORT_H
#define CZOOKEEPER_SUPPORT_H

// Only the function tables and their loaders have nullability annotations.
#pragma clang diagnostic ignored "-Wnullability-completeness"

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

// The system headers declare these only if _GNU_SOURCE is defined.
int pipe2(int descriptors[2], int flags);
int sem_clockwait(sem_t *semaphore, clockid_t clock, const struct timespec *due);

// Wrappers for prctl, which is variadic.
static inline void czk_name_thread(const char *name) { prctl(PR_SET_NAME, name, 0, 0, 0); }

// `name` must have room for 16 bytes.
static inline void czk_thread_name(char *name) { prctl(PR_GET_NAME, name, 0, 0, 0); }

#endif
