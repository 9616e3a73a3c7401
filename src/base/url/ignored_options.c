/* SPDX-License-Identifier: MIT */
/* An option is ignored here only if it affects neither security nor which locks are meant. */
#include "base/url/ignored_options.h"

const hf__url_option hf__ignored_options[] = {
    /* This spelling is Holdfast's own, so it must not be ignored. MySQL and PostgreSQL have read it before. */
    {"connect-timeout",
     HF__REFUSED("is only for MySQL and PostgreSQL; here the client's server timeout bounds connecting, so remove it"),
     .exact = true},
    {"socket-factory socket-factory-arg cloud-sql-instance socks-proxy-host socks-proxy-port dns-srv local-address "
     "local-socket-address",
     HF__REFUSED("changes how the server is reached, which Holdfast cannot follow; give it a URL with a host and port "
                 "that it can connect to directly")},
    {"enabled-tls-protocols tls-versions tls-ciphersuites enabled-ssl-protocol-suites enabled-ssl-cipher-suites",
     HF__REFUSED("restricts TLS, which Holdfast leaves to the system's OpenSSL configuration; remove it")},

    /* Holdfast has its own connections, and detects a pooler. */
    {"pool pool-size pool-timeout pool-recycle pool-pre-ping max-overflow max-connections connection-limit "
     "checkout-timeout reaping-frequency idle-timeout conn-max-age conn-health-checks pgbouncer supa pool-mode",
     HF__IGNORED},
    /* The pools of pgx and go-redis; of Node's drivers and Prisma; and of MariaDB's JDBC driver. */
    {"pool-max-conns pool-min-conns pool-min-idle-conns pool-max-conn-lifetime pool-max-conn-lifetime-jitter "
     "pool-max-conn-idle-time pool-health-check-period pool-ping-timeout pool-fifo min-idle-conns max-idle-conns "
     "max-active-conns max-concurrent-dials conn-max-idle-time conn-max-lifetime conn-max-lifetime-jitter max-conn-age "
     "idle-check-frequency",
     HF__IGNORED},
    {"min max max-uses max-idle max-lifetime max-lifetime-seconds idle-timeout-millis allow-exit-on-idle queue-limit "
     "wait-for-connections reset-on-release graceful-end acquire-timeout max-connection-lifetime "
     "max-idle-connection-lifetime",
     HF__IGNORED},
    {"pool-name max-pool-size min-pool-size max-idle-time register-jmx-pool pool-valid-min-delay use-reset-connection",
     HF__IGNORED},
    /* R2DBC's pool. */
    {"initial-size max-size min-idle acquire-retry max-acquire-time max-create-connection-time max-validation-time "
     "validation-query validation-depth background-eviction-interval register-jmx",
     HF__IGNORED},
    /* AWS's wrapper for JDBC. Without its plugins, the login is the one that the URL has. */
    {"wrapper-plugins wrapper-dialect wrapper-logger-level failover-timeout-ms failure-detection-time "
     "failure-detection-interval failure-detection-count",
     HF__IGNORED},

    /* The client's server timeout bounds every request. */
    {"timeout connect-timeout socket-timeout socket-connect-timeout read-timeout write-timeout dial-timeout "
     "login-timeout command-timeout sync-timeout async-timeout busy-timeout connection-timeout-millis query-timeout "
     "disconnect-timeout cancel-signal-timeout ssl-response-timeout gss-response-timeout enable-query-timeouts "
     "net-timeout-for-streaming-results statement-timeout lock-timeout idle-in-transaction-session-timeout "
     "idle-session-timeout transaction-timeout wait-timeout interactive-timeout interactive-client "
     "innodb-lock-wait-timeout lock-wait-timeout max-execution-time",
     HF__IGNORED},
    /* A lost connection is always replaced, and only a server that takes writes is used. */
    {"reconnect auto-reconnect auto-reconnect-for-pools max-reconnects initial-timeout abort-connect connect-retry "
     "retry-on-timeout max-retries max-retries-per-request min-retry-backoff max-retry-backoff retries-all-down "
     "max-loading-retry-time max-redirects health-check-interval check-conn-liveness host-recheck-seconds "
     "reject-read-only fail-over-read-only route-by-latency route-randomly transaction-replay transaction-replay-size",
     HF__IGNORED},
    /* Sockets, buffers and compression. */
    {"keep-alive socket-keepalive enable-keep-alive keep-alive-initial-delay keep-alive-initial-delay-millis "
     "tcp-keep-alive tcp-keep-idle tcp-keep-count tcp-keep-interval no-delay tcp-no-delay tcp-abortive-close "
     "tcp-rcv-buf tcp-snd-buf send-buffer-size receive-buffer-size read-buffer-size write-buffer-size "
     "max-send-buffer-size max-result-buffer max-allowed-packet use-read-ahead-input use-unbuffered-input compress "
     "use-compression family",
     HF__IGNORED},

    /* Names are bytes, and times are UTC. */
    {"charset encoding collation character-encoding character-set-results connection-collation use-unicode "
     "allow-encoding-changes decode-responses timezone tz server-timezone connection-time-zone "
     "force-connection-time-zone-to-session preserve-instants loc parse-time time-truncate date-style interval-style "
     "date-strings use-legacy-datetime-code use-jdbc-compliant-timezone-shift use-timezone zero-date-time-behavior "
     "send-fractional-seconds no-datetime-string-sync",
     HF__IGNORED},
    /* How another driver converts values and describes results. */
    {"tiny-int1-is-bit tiny-int1-is-bool transformed-bit-is-boolean year-is-date-type uuid-as-string blobs-are-strings "
     "string-type unknown-length support-big-numbers big-number-strings decimal-numbers string-numbers json-strings "
     "type-cast rows-as-array nest-tables stringify-objects columns-with-alias client-found-rows use-affected-rows "
     "jdbc-compliant-truncation extra-float-digits fetch-types use-old-alias-metadata-behavior use-information-schema "
     "use-mysql-metadata null-catalog-means-current null-database-means-current null-name-pattern-matches-all "
     "database-term no-access-to-procedure-bodies generate-simple-parameter-metadata disable-column-sanitiser "
     "hide-unprivileged-objects drop-buffer-support",
     HF__IGNORED},
    /* How it prepares, batches and fetches. */
    {"prepare prepared-statements max-prepared-statements prepare-threshold use-server-prep-stmts prefer-query-mode "
     "default-query-exec-mode prefer-simple-protocol interpolate-params named-placeholders binary binary-parameters "
     "binary-transfer binary-transfer-enable binary-transfer-disable disable-prepared-binary-result multi-statements "
     "multiple-statements allow-multi-queries rewrite-batched-statements rewrite-batched-inserts use-bulk-stmts "
     "use-bulk-stmts-for-inserts max-pipeline disable-pipeline enable-auto-pipelining default-fetch-size "
     "default-row-fetch-size use-cursor-fetch adaptive-fetch adaptive-fetch-minimum adaptive-fetch-maximum "
     "escape-syntax-call-mode autosave cleanup-savepoints",
     HF__IGNORED},
    /* What it caches. */
    {"statement-cache-size statement-cache-capacity statement-cache-mode description-cache-capacity "
     "prepared-statement-cache-size prepared-statement-cache-queries prepared-statement-cache-size-mib "
     "cache-prep-stmts prep-stmt-cache-size prep-stmt-cache-sql-limit cache-callable-stmts cache-result-set-metadata "
     "cache-server-configuration database-metadata-cache-fields database-metadata-cache-fields-mib "
     "use-local-session-state use-local-transaction-state elide-set-auto-commits always-send-set-isolation "
     "assume-min-server-version server-version",
     HF__IGNORED},
    /* What it logs, and tells about itself. */
    {"debug trace logger logger-level logger-file profile-sql log-slow-queries slow-query-threshold-millis "
     "max-query-size-to-log dump-queries-on-exception log-unclosed-connections log-server-error-detail "
     "include-innodb-status-in-deadlock-exceptions include-thread-dump-in-deadlock-exceptions maintain-time-stats "
     "show-friendly-error-stack connection-attributes disable-client-info client-info-tag library-name library-version",
     HF__IGNORED},
    /* Holdfast sets up its own sessions and transactions, and sends no files. */
    {"autocommit transaction-isolation tx-isolation default-transaction-isolation read-only-mode sql-mode "
     "session-variables standard-conforming-strings plan-cache-mode jit geqo work-mem "
     "pin-global-tx-to-physical-connection allow-all-files allow-local-infile allow-load-local-infile "
     "allow-url-in-local-infile",
     HF__IGNORED},
    /* Other workings of a driver, or of a tool for migrations. */
    {"check-same-thread client-class lazy-connect enable-ready-check enable-offline-queue auto-resubscribe "
     "auto-resend-unfulfilled-commands allow-admin create-database-if-not-exist x-migrations-table x-multi-statement "
     "x-statement-timeout",
     HF__IGNORED},
    {"protocol", HF__IGNORED, .when = "2 3"}, /* of Redis; MySQL's chooses a socket */
    {"read-only", HF__IGNORED, .when = "no"},
    {"read-only", HF__REFUSED("is for a connection that only reads, and locks are written; remove it")},
    {NULL},
};
