/* SPDX-License-Identifier: MIT */
/* The MySQL driver: it connects and sets up the session. conn.h runs the batches. */
#ifndef HF_STORES_MYSQL_CONNECT_H
#define HF_STORES_MYSQL_CONNECT_H

#include "stores/mysql/conn.h"

int  hf__my_connect(void *conn, void *target, int64_t deadline_us, hf_error *err);
void hf__my_close(void *conn);

#endif
