/* SPDX-License-Identifier: MIT */
/*
 * Makes SQLite safe across fork(). SQLite records in memory which file locks the process holds. A child inherits
 * that memory, but not the POSIX locks. A new connection in the child would rely on locks that it does not have, and
 * two processes could write at once.
 *
 * So all open connections are registered here, and fork() waits until none is in use. Before a child opens its first
 * connection, it closes the inherited ones, which clears SQLite's records.
 */
#ifndef HF_STORES_SQLITE_FORK_REGISTRY_H
#define HF_STORES_SQLITE_FORK_REGISTRY_H

#include "base/threads/fair_mutex.h"
#include "stores/sql/sqlite/connection/conn.h"

typedef struct hf__fork_entry {
    struct hf__fork_entry *prev, *next;
    hf__fair_mutex        *mutex; /* held while the connection is in use */
    hf__conn              *conn;
    bool                   taken; /* the fork in progress holds the mutex */
} hf__fork_entry;

/* Registers the connection and opens it as hf__conn_open() does. Its mutex must be new, and is held meanwhile.
 * Several threads can open connections in parallel. */
[[nodiscard]] int hf__fork_registry_open(hf__fork_entry *fork_entry, const hf__sqlite_path *path, int64_t deadline_us,
                                         hf_error *err);

/* Waits for the connection's mutex, then closes and unregisters the connection. */
void hf__fork_registry_close(hf__fork_entry *fork_entry);

#endif
