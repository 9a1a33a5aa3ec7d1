// Locks on new keys, with the requests of this package's keyed lock and nothing else.
#ifndef KEYS_H
#define KEYS_H

#include "queue.h"

// Runs the `keys` workload without hot keys under the existing znode `parent`, and writes the response.
void lock_new_keys(zhandle_t *session, const char *request, const char *parent);

#endif
