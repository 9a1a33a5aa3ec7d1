// Reads, writes, watches or lists the numbered children of a path, with a number of requests in flight.
#ifndef ZNODES_H
#define ZNODES_H

#include "queue.h"

void use_znodes(zhandle_t *, const char *request, const char *parent);

#endif
