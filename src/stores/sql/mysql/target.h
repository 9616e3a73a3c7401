/* SPDX-License-Identifier: MIT */
/* The connection parameters of a mysql: URL. */
#ifndef HF_STORES_MYSQL_TARGET_H
#define HF_STORES_MYSQL_TARGET_H

#include <stdatomic.h>

#include <holdfast/store.h>

#include "base/url/login.h"
#include "base/url/tls_config.h"

typedef struct hf__my_target {
    char          *url; /* without secrets */
    char          *host, *database, *socket;
    hf__login      login;
    hf__tls_config tls;
    bool           prefers_tls; /* the URL says nothing about TLS: it is used unverified, if the server offers it */
    unsigned       port;
    bool           tcp;   /* a port was given, so "localhost" does not mean the Unix socket */
    bool           local; /* connect through a Unix socket */
    bool           create;
    bool           notifications;
    int            connections;

    int64_t connect_timeout_ms; /* for each address; 0: none */

    atomic_int last; /* see stores/sql/server/driver/failover.h */
} hf__my_target;

[[nodiscard]] int hf__my_target_open(hf__my_target *target, const hf_url *url, hf_error *err);
void              hf__my_target_close(hf__my_target *target);

/* Copies what one login needs, for a thread that may outlive the target. The copy has the password as of now, and
 * keeps only the name of its file. Returns false if out of memory. Close the copy in both cases. */
bool hf__my_target_copy(hf__my_target *copy, const hf__my_target *target);

#endif
