/* SPDX-License-Identifier: MIT */
/* The calls of libpq that take process-wide locks, which would stay locked in a child. fork() waits for them. */
#ifndef HF_STORES_POSTGRES_GATED_H
#define HF_STORES_POSTGRES_GATED_H

#include <libpq-fe.h>

PQconninfoOption         *hf__pg_defaults(void);
PGconn                   *hf__pg_connect_start(const char *const *keywords, const char *const *values);
PostgresPollingStatusType hf__pg_connect_poll(PGconn *pg);
void                      hf__pg_finish(PGconn *pg);

#endif
