/* SPDX-License-Identifier: MIT */
/*
 * The calls of libpq that take process-wide locks, which would stay locked in a child. fork() waits a second for them.
 *
 * Although they count as non-blocking, the steps of connecting may wait for Kerberos, for the LDAP server of a service
 * file, or for the database of users. So they run on a thread that is abandoned at the deadline (blocking.h).
 *
 * If a login outlasts that second, the child may be unable to log in by Kerberos.
 */
#ifndef HF_STORES_POSTGRES_GATED_H
#define HF_STORES_POSTGRES_GATED_H

#include <libpq-fe.h>
#include <stdbool.h>

#include <holdfast.h>

#include "stores/sql/server/driver/patience.h"

/* Returns HF_OK, HF_EEXHAUSTED or HF_EUNREACHABLE. *pg is NULL unless HF_OK. `url` is for messages. */
[[nodiscard]] int hf__pg_connect_start(PGconn **pg, const char *const *keywords, const char *const *values,
                                       const hf__patience *patience, const char *url, hf_error *err);

/* Returns the same. After HF_EUNREACHABLE the connection is gone, and *pg is NULL. */
[[nodiscard]] int hf__pg_connect_poll(PGconn **pg, PostgresPollingStatusType *next, const hf__patience *patience,
                                      const char *url, hf_error *err);

void hf__pg_finish(PGconn *pg);

#endif
