/* SPDX-License-Identifier: MIT */
/* The SQL of PostgreSQL: the statements of stores/sql/server/driver/statements.h, and the tables. */
#ifndef HF_STORES_POSTGRES_DIALECT_H
#define HF_STORES_POSTGRES_DIALECT_H

#include "stores/sql/server/driver/batch.h"
#include "stores/sql/server/driver/statements.h"

extern const hf__dialect hf__postgres_dialect;

/* Ends the printed schema. It takes from the roles of anonymous.h what default privileges have given them. */
extern const char hf__postgres_revoke[];

#define HF__PG_EXECUTE "EXECUTE hf_" /* begins a statement that must be prepared */

/* The PREPARE commands for the statements that use EXECUTE. The tables must exist. */
extern const char hf__postgres_prepare[];

#endif
