/* SPDX-License-Identifier: MIT */
/*
 * An hf_client that any thread may close at any time. The library wants hf_close() to be the last call on a client,
 * so every other call goes between connection_enter() and connection_leave(). Nothing here needs the GIL.
 */
#ifndef HOLDFAST_PYTHON_CONNECTION_H
#define HOLDFAST_PYTHON_CONNECTION_H

#include <holdfast.h>

typedef struct connection {
    struct connection *prev, *next;
    hf_client         *client;
    unsigned           generation; /* of the process that opened it */
    unsigned           calls;      /* in progress */
    bool               is_open;
} connection;

int  connection_open(connection *conn, const char *url, const hf_client_options *options, hf_error *err);
void connection_close(connection *conn);
bool connection_is_inherited(const connection *conn);

/* Returns HF_OK, HF_ECLOSED or HF_EFORKED. */
int  connection_enter(connection *conn);
void connection_leave(connection *conn);

/* Call only when no other thread can free a connection. */
void connections_close_all(void);
void connections_after_fork(void);

#endif
