/* SPDX-License-Identifier: MIT */
/*
 * A process-wide mutex that fork() waits for. A driver holds it for each step of connecting. During such a step, libpq
 * holds internal locks that would stay locked in the child, and MariaDB's library has a socket without close-on-exec.
 */
#ifndef HF_STORES_DATABASE_FORK_LOCK_H
#define HF_STORES_DATABASE_FORK_LOCK_H

void hf__db_fork_lock(void);
void hf__db_fork_unlock(void);

#endif
