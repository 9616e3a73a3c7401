/* SPDX-License-Identifier: MIT */
/*
 * Detects a forked child in two ways. pthread_atfork() misses a raw clone(), and emulators such as qemu-user ignore
 * MADV_WIPEONFORK. Comparing process ids would cost a system call, and a grandchild may reuse the id of a dead
 * ancestor.
 */
#ifndef HF_BASE_FORK_H
#define HF_BASE_FORK_H

#include <stdbool.h>
#include <sys/types.h>

typedef struct hf__fork_guard hf__fork_guard;

/* Returns NULL if out of memory. */
hf__fork_guard *hf__fork_guard_new(void);
void            hf__fork_guard_free(hf__fork_guard *guard);

/* True in any process but the one that made the guard. */
bool hf__forked(const hf__fork_guard *guard);

/* A descriptor that a child may inherit, with the identity of its file. All zero: none. */
typedef struct hf__inherited_fd {
    bool  is_open;
    int   fd;
    dev_t device;
    ino_t inode;
} hf__inherited_fd;

hf__inherited_fd hf__inherited_fd_of(int fd);

/* Async-signal-safe. Does nothing if the child has closed the descriptor, even if it has reused the number. */
void hf__inherited_fd_close(hf__inherited_fd *inherited);

#endif
