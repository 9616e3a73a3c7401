/* SPDX-License-Identifier: MIT */
/*
 * A claim's cookie packs its ticket, whether the queue was empty when it joined, and the connection
 * that holds its named lock. HF__COOKIE_DOUBT means that an attempt was sent twice, so a copy may still
 * arrive after the release.
 */
#ifndef HF_STORES_DATABASE_COOKIE_H
#define HF_STORES_DATABASE_COOKIE_H

#include "stores/sql/server/client/state.h"

#define HF__COOKIE_CONNS 7 /* tokens contain the cookie, so its layout is fixed */
#define HF__COOKIE_DOUBT 8
#define HF__COOKIE_UNCONTENDED 16

static inline int64_t hf__cookie(int64_t ticket, bool uncontended, int conn)
{
    return (ticket * 2 + uncontended) * HF__COOKIE_UNCONTENDED + (conn < HF__COOKIE_CONNS ? conn + 1 : 0);
}

static inline int64_t hf__cookie_ticket(int64_t cookie)
{
    return cookie / HF__COOKIE_UNCONTENDED / 2;
}

static inline bool hf__cookie_uncontended(int64_t cookie)
{
    return cookie / HF__COOKIE_UNCONTENDED % 2 == 1;
}

static inline int hf__cookie_conn(int64_t cookie)
{
    return cookie > 0 ? (int)(cookie % HF__COOKIE_DOUBT) - 1 : HF__POOL_ANY;
}

static inline bool hf__cookie_in_doubt(int64_t cookie)
{
    return cookie > 0 && (cookie & HF__COOKIE_DOUBT) != 0;
}

/* Only a connection that a cookie can name takes named locks. The waiters behind the claims of another poll. */
static inline bool hf__db_takes_named_locks(const hf__db *db, const hf__db_conn *conn)
{
    return db->named_locks && conn->number < HF__COOKIE_CONNS;
}

/* The connection that holds the claim's named lock, or HF__POOL_ANY. A token's cookie names another client's, and a
 * closed connection holds none. */
static inline int hf__db_conn_of(const hf__db *db, const hf_claim *claim)
{
    int number = db->named_locks && !claim->detached ? hf__cookie_conn(claim->cookie) : HF__POOL_ANY;

    return number != HF__POOL_ANY && db->pool.conns[number].open ? number : HF__POOL_ANY;
}

#endif
