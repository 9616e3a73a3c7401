/* SPDX-License-Identifier: MIT */
/* The state of the postgresql: store. */
#ifndef HF_STORES_POSTGRES_STATE_H
#define HF_STORES_POSTGRES_STATE_H

#include "stores/sql/postgres/listener.h"

typedef struct hf__postgres {
    hf__db          db;
    hf__pg_target   target;
    hf__pg_listener listener;
    char            schema[160]; /* that of the tables, as SQL quotes it */
} hf__postgres;

#endif
