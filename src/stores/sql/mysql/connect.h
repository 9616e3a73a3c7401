/* SPDX-License-Identifier: MIT */
/*
 * The MySQL driver: it connects and sets up the session. conn.h runs the batches.
 *
 * If a TLS handshake stalls on a Unix socket, the call may take a second longer than the server timeout.
 */
#ifndef HF_STORES_MYSQL_CONNECT_H
#define HF_STORES_MYSQL_CONNECT_H

#include "stores/sql/mysql/conn.h"

extern const hf__driver hf__mysql_driver;

#endif
