/* SPDX-License-Identifier: MIT */
/* A PgBouncer in transaction mode, before a PostgreSQL of dbserver.h. It dies with the thread that started it. */
#ifndef HF_TESTS_PGBOUNCER_H
#define HF_TESTS_PGBOUNCER_H

#include "dbserver.h"

#define PGBOUNCER_DEFAULT_SESSIONS 20

/* All clients share `sessions` sessions of the server. Returns the pooler's process for server_kill(), once *port
 * accepts connections. Returns 0 after printing the reason of a failure. */
pid_t pgbouncer_start(const dbserver *server, int sessions, int *port);

#endif
