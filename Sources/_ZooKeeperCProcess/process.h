#ifndef CPROCESS_H
#define CPROCESS_H

#include <malloc.h>
#include <spawn.h>
#include <sys/prctl.h>
#include <unistd.h>

// prctl is variadic, so Swift needs a wrapper for this call and the next two.
static inline int cprocess_become_subreaper(void) { return prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); }

static inline void cprocess_name_thread(const char *name) { prctl(PR_SET_NAME, name, 0, 0, 0); }

static inline int cprocess_signal_on_parent_death(int signal) { return prctl(PR_SET_PDEATHSIG, signal, 0, 0, 0); }

// The system header declares environ only under _GNU_SOURCE, and Swift restricts access to mutable globals.
extern char **environ;
static inline char **cprocess_environment(void) { return environ; }

// The system headers declare these only under _GNU_SOURCE.
char *get_current_dir_name(void);
int posix_spawn_file_actions_addtcsetpgrp_np(posix_spawn_file_actions_t *actions, int terminal);

// Swift marks fork as unavailable, because it is unsafe in a multithreaded process.
static inline pid_t cprocess_fork(void) { return fork(); }

#endif
