/* SPDX-License-Identifier: MIT */
/* The state that the files of the postgresql: store share. */
#ifndef HF_STORES_POSTGRES_POSTGRES_H
#define HF_STORES_POSTGRES_POSTGRES_H

#include "stores/postgres/listener.h"

typedef struct hf__postgres {
    hf__db          db;
    hf__pg_target   target;
    hf__pg_listener listener;
    char            schema[64]; /* the schema that contains the tables */
    char           *where;      /* the URL, with the schema unless that is `public` */
} hf__postgres;

static inline hf__pg_listener *hf__postgres_listener(hf__db *db)
{
    return &((hf__postgres *)db)->listener;
}

/* The check operation. */
int hf__postgres_check(hf__db *db, hf__slot *slot, hf_request *request);

#endif
