/* SPDX-License-Identifier: MIT */
/* Threads for blocking calls. A task never waits for another. */
#ifndef CLI_SERVE_POOL_H
#define CLI_SERVE_POOL_H

#include <stdbool.h>

struct task {
    struct task *next;
    void (*run)(struct task *task); /* may free the task, or start it again */
};

/* Returns false if no thread can be had. */
bool pool_start(struct task *task);

#endif
