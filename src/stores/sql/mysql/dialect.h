/* SPDX-License-Identifier: MIT */
/* The SQL of MySQL 8 and MariaDB: the statements of stores/sql/server/driver/statements.h, and the tables. */
#ifndef HF_STORES_MYSQL_DIALECT_H
#define HF_STORES_MYSQL_DIALECT_H

#include "stores/sql/server/driver/batch.h"
#include "stores/sql/server/driver/statements.h"

/*
 * The seconds after which the server closes an idle connection. A failed statement leaves its transaction open, with
 * its row locks, until the client's ROLLBACK. The short limit ends it if the client has been stopped or cut off.
 * MariaDB has a setting for that. On MySQL, each batch with a transaction shortens the connection's own limit until
 * its end.
 */
#define HF__MY_IDLE_S "31536000"
#define HF__MY_IDLE_IN_TRANSACTION_S "2"

extern const hf__dialect hf__mysql_dialect;

#endif
