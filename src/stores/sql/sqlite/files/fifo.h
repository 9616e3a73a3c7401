/* SPDX-License-Identifier: MIT */
/*
 * Wakes and liveness. A folder beside the database has one FIFO per client, named after the client's id.
 *
 * Wakes: a releaser writes the id of each claim that it unblocks into the FIFO of that claim's client.
 *
 * Liveness: only the client and its forked children have the read end. So opening the FIFO for writing fails with
 * ENXIO exactly if the client is dead, and an open write end reports the death as POLLERR. On macOS it does not, so
 * a waiter opens the FIFO again every 100 ms. This needs neither signals nor process ids, so it works across
 * namespaces.
 *
 * A FIFO gets its name after it is opened for reading, and loses it before it is closed. ENXIO thus never means "not
 * open yet". If a claim's FIFO is missing or has another inode, only the lease decides.
 *
 * A client that finds no room for a FIFO does without. Its claims have inode 0, and its waiters poll.
 */
#ifndef HF_STORES_SQLITE_FIFO_H
#define HF_STORES_SQLITE_FIFO_H

#include <stdatomic.h>

#include "base/id.h"
#include "stores/sql/queue/row.h"
#include "stores/sql/sqlite/files/path.h"

typedef struct hf__fifos {
    char         folder[PATH_MAX];
    char         path[PATH_MAX + HF_ID_HEX]; /* of this client's FIFO */
    int          dir_fd;
    int          read_fd;  /* -1: no FIFO */
    int          write_fd; /* keeps the read end from reporting end of file */
    atomic_int   spare_fd; /* closed to send a wake when descriptors run out; -1: in use or unavailable */
    hf__liveness self;
} hf__fifos;

/* Creates this client's FIFO, and the folder if it is missing. On failure nothing is left open. */
[[nodiscard]] int hf__fifos_open(hf__fifos *fifos, const hf__sqlite_path *path, const hf_id *client, hf_error *err);

/* With `leave`, the FIFO stays without a reader, so that other clients see leftover claims as dead. */
void hf__fifos_close(hf__fifos *fifos, bool leave);

hf__liveness_state hf__fifos_alive(const hf__fifos *fifos, const hf__liveness *liveness);

/* Writes the claim's id into the client's FIFO. It never blocks and never raises SIGPIPE. */
hf__liveness_state hf__fifos_wake(hf__fifos *fifos, const hf__liveness *liveness, const hf_id *claim);

/* Opens a write end for watching. Returns the descriptor, or -1 with the reason in *alive. */
int hf__fifos_watch(const hf__fifos *fifos, const hf__liveness *liveness, hf__liveness_state *alive);

/* Lists up to `max` dead clients whose FIFOs remain. Also removes abandoned temporary FIFOs. */
size_t hf__fifos_dead(const hf__fifos *fifos, hf__liveness *clients, size_t max);

/* Whether any client is alive, for a caller that has no FIFO yet. *found is meaningless after a failure. */
[[nodiscard]] int hf__fifos_any_alive(const hf__sqlite_path *path, bool *found, hf_error *err);

/* Whether no other live client is visible. */
bool hf__fifos_alone(const hf__fifos *fifos);

/* Removes a dead client's FIFO. Its claims must be deleted first, since only the FIFO shows that they are dead. */
void hf__fifos_remove_dead(const hf__fifos *fifos, const hf__liveness *liveness);

#endif
