// Finds the holders of all locks under a path, with the requests of `zklock ls` and nothing else.
#ifndef SEARCH_H
#define SEARCH_H

#include "queue.h"

// Runs the `search` workload, and writes the response.
void search_locks(zhandle_t *session, const char *parent);

#endif
