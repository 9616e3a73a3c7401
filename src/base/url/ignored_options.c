/* SPDX-License-Identifier: MIT */
/* An option belongs here only if it affects neither security nor which locks are meant. */
#include "base/url/ignored_options.h"

const hf__url_option hf__ignored_options[] = {
    /* This spelling is Holdfast's own, so it must not be ignored. MySQL and PostgreSQL have read it before. */
    {"connect-timeout",
     HF__REFUSED("is only for MySQL and PostgreSQL; here the client's server timeout bounds connecting, so remove it"),
     .exact = true},
    /* Holdfast has its own connections, and detects a pooler. */
    {"pool pool-size pool-timeout pool-recycle pool-pre-ping max-overflow max-connections connection-limit "
     "checkout-timeout reaping-frequency idle-timeout conn-max-age conn-health-checks pool-max-conns pool-min-conns "
     "pgbouncer supa pool-mode",
     HF__IGNORED},
    /* The client's server timeout bounds every request, and a lost connection is always replaced. */
    {"timeout connect-timeout socket-timeout socket-connect-timeout read-timeout write-timeout dial-timeout "
     "login-timeout command-timeout sync-timeout async-timeout busy-timeout reconnect auto-reconnect abort-connect "
     "connect-retry retry-on-timeout max-retries-per-request health-check-interval keep-alive socket-keepalive "
     "tcp-keep-alive",
     HF__IGNORED},
    /* Names are bytes, and times are UTC. */
    {"charset encoding collation character-encoding use-unicode decode-responses timezone server-timezone loc "
     "parse-time use-legacy-datetime-code zero-date-time-behavior",
     HF__IGNORED},
    /* The workings of another driver. */
    {"prepared-statements statement-cache-size prepared-statement-cache-size prepare-threshold cache-prep-stmts "
     "use-server-prep-stmts rewrite-batched-statements rewrite-batched-inserts check-same-thread family "
     "client-class lazy-connect enable-ready-check enable-offline-queue allow-admin",
     HF__IGNORED},
    {"protocol", HF__IGNORED, .when = "2 3"}, /* of Redis; MySQL's chooses a socket */
    {NULL},
};
