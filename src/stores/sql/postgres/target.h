/* SPDX-License-Identifier: MIT */
/*
 * The connection parameters of a postgresql: URL, as libpq keywords. libpq's rules, environment variables and TLS
 * options therefore apply. Holdfast's own options, and those of other programs, are turned into such keywords.
 */
#ifndef HF_STORES_POSTGRES_TARGET_H
#define HF_STORES_POSTGRES_TARGET_H

#include <holdfast/store.h>

#include "base/url/login.h"
#include "base/url/tls_config.h"
#include "stores/sql/server/driver/failover.h"

#define HF__PG_KEYWORDS_MAX 48
#define HF__PG_HOSTS_MAX 32

/* A store needs one schema, whereas the doctor follows the search_path of an application. */
typedef enum hf__pg_use { HF__PG_FOR_LOCKS, HF__PG_FOR_GUARDS } hf__pg_use;

typedef struct hf__pg_target {
    hf__pg_use use;

    char               *url; /* without secrets */
    char               *keywords[HF__PG_KEYWORDS_MAX + 1];
    char               *values[HF__PG_KEYWORDS_MAX + 1];
    int                 count;
    bool                create;
    bool                notifications;
    int                 connections;
    bool                tls;    /* the URL asks for TLS */
    enum hf__tls_verify verify; /* if TLS is required and verifies less than fully; otherwise 0 */

    /* Each is one of the keywords, or NULL. */
    const char *raised_by;     /* TLS is required only because of this option */
    const char *unused_option; /* sslmode=disable leaves it without effect */

    char     *search_path; /* schema=, and then that of tables.h: safe inside E'...'; NULL: none */
    char     *database;    /* database=, as pgx spells dbname=; NULL: none */
    hf__login login;       /* its password counts only if it comes from a file */

    int64_t connect_timeout_ms; /* for each address; 0: none */

    /* The hosts one by one, from wherever libpq has them: the URL, a service file, the environment. */
    hf__host   hosts[HF__PG_HOSTS_MAX];
    char      *ports[HF__PG_HOSTS_MAX];
    char      *addresses[HF__PG_HOSTS_MAX]; /* hostaddr; "": none was given */
    int        host_count;
    atomic_int last; /* see stores/sql/server/driver/failover.h */
} hf__pg_target;

/* The timeout is for libpq's lookups of a service and of the user. */
[[nodiscard]] int hf__pg_target_open(hf__pg_target *target, const hf_url *url, hf__pg_use use, int64_t timeout_ms,
                                     hf_error *err);
void              hf__pg_target_close(hf__pg_target *target);

/* Whether the URL's options= sets the search_path. */
bool hf__pg_options_have_path(const hf__pg_target *target);

#endif
