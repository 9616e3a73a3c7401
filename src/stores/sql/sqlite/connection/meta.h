/* SPDX-License-Identifier: MIT */
/*
 * The database's metadata: the schema version, the boot that the leases refer to, and the source of tickets.
 *
 * A ticket is hf__now_us() plus a per-boot base, in microseconds, read under the write lock. That clock is
 * monotonic, so tickets rise without a row per name. After a reboot the base makes the first ticket equal to wall
 * time, or higher if earlier tickets may have been higher. A stored ceiling bounds the earlier tickets. It is set a
 * minute ahead, so it is written once a minute instead of once per grant. Each ticket rereads base and ceiling,
 * because another client may have changed them.
 *
 * A container may have its own boot id on the same kernel. So claims are deleted only if the id differs, no client
 * is alive, and the clocks show a reboot.
 */
#ifndef HF_STORES_SQLITE_META_H
#define HF_STORES_SQLITE_META_H

#include "stores/sql/sqlite/connection/state.h"

/* Makes or checks the tables; after a reboot removes the claims that are not detached, and sets the base. */
[[nodiscard]] int hf__meta_open(hf__conn *conn, hf_error *err);
void              hf__meta_close(hf__meta *meta);

/* A new ticket, above `above`. Inside a write transaction. */
[[nodiscard]] int hf__meta_ticket(hf__conn *conn, int64_t above, int64_t *ticket, hf_error *err);

#endif
