/* SPDX-License-Identifier: MIT */
/*
 * A child process that a test kills or stops. Fork it before the parent opens a client. Parent and child exchange
 * numbers. The child dies with its parent.
 */
#ifndef HF_TESTS_LIB_CHILD_H
#define HF_TESTS_LIB_CHILD_H

#include <stdint.h>
#include <sys/types.h>

#include "lib/apitest.h"

typedef struct child {
    pid_t pid;
    int   in, out;
} child;

/* Runs in the child and returns its exit code. */
typedef int child_fn(child *self, const void *arg);

child child_start(child_fn *run, const void *arg);

/* The same in a pid namespace of its own, where it is process 1. pid is 0 where the system does not allow it. */
child child_start_as_first(child_fn *run, const void *arg);

/* Either side sends or receives a number. Receiving returns INT64_MIN when the other side has exited. */
void    child_send(const child *c, int64_t value);
int64_t child_receive(const child *c);

/* For the parent. Reaping the child returns its exit code, or minus the number of the signal that ended it. */
void child_signal(const child *c, int sig);
int  child_end(child *c);
int  child_kill(child *c);

/* For the child: these open a client and create a mutex, or exit with a message. */
hf_client *child_open(const hf_client_options *options);
hf_lock   *child_mutex(hf_client *client, const char *name, const hf_options *options);

#endif
