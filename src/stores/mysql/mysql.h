/* SPDX-License-Identifier: MIT */
/* The state that the files of the mysql: store share. */
#ifndef HF_STORES_MYSQL_MYSQL_H
#define HF_STORES_MYSQL_MYSQL_H

#include "stores/mysql/named_lock_notify.h"

typedef struct hf__mysql {
    hf__db        db;
    hf__my_target target;
    hf__my_notify notify;
} hf__mysql;

static inline hf__my_notify *hf__mysql_notify(hf__db *db)
{
    return &((hf__mysql *)db)->notify;
}

/* The check operation. */
int hf__mysql_check(hf__db *db, hf__slot *slot, hf_request *request);

#endif
