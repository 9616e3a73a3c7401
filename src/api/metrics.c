/* SPDX-License-Identifier: MIT */
/* The statistics as OpenMetrics text. docs/reference/metrics.md lists the names. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/values/stats.h"

#define PREFIX "holdfast_client_"
#define FIRST_BUCKET 7 /* 128 microseconds; it includes the buckets below it */

/* Seconds are printed from integers, because %f would use the decimal point of the caller's locale. */
#define SECONDS "%" PRIu64 ".%06" PRIu64
#define FROM_US(us) (us) / 1000000, (us) % 1000000

typedef struct output {
    char  *buffer;
    size_t size;
    size_t len; /* of the whole text so far; may exceed `size` */
} output;

__attribute__((format(printf, 2, 3))) static void put(output *out, const char *format, ...)
{
    size_t  space = out->len < out->size ? out->size - out->len : 0;
    va_list args;

    va_start(args, format);
    out->len += (size_t)vsnprintf(space > 0 ? out->buffer + out->len : NULL, space, format, args);
    va_end(args);
}

static void put_family(output *out, const char *name, const char *type, const char *help)
{
    put(out, "# HELP " PREFIX "%s %s\n# TYPE " PREFIX "%s %s\n", name, help, name, type);
}

static void put_seconds_family(output *out, const char *name, const char *type, const char *help)
{
    put_family(out, name, type, help);
    put(out, "# UNIT " PREFIX "%s seconds\n", name);
}

static void put_gauge(output *out, const char *name, uint64_t value, const char *help)
{
    put_family(out, name, "gauge", help);
    put(out, PREFIX "%s %" PRIu64 "\n", name, value);
}

static void put_counter(output *out, const char *name, uint64_t value, const char *help)
{
    put_family(out, name, "counter", help);
    put(out, PREFIX "%s_total %" PRIu64 "\n", name, value);
}

static void put_histogram(output *out, const char *name, const hf_histogram *histogram, const char *help)
{
    size_t   bounded = sizeof histogram->bucket / sizeof histogram->bucket[0] - 1;
    uint64_t below = 0;

    put_seconds_family(out, name, "histogram", help);
    for (size_t i = 0; i < bounded; i++) {
        below += histogram->bucket[i];
        if (i >= FIRST_BUCKET)
            put(out, PREFIX "%s_bucket{le=\"" SECONDS "\"} %" PRIu64 "\n", name, FROM_US(UINT64_C(1) << i), below);
    }
    put(out, PREFIX "%s_bucket{le=\"+Inf\"} %" PRIu64 "\n", name, histogram->count);
    put(out, PREFIX "%s_count %" PRIu64 "\n", name, histogram->count);
    put(out, PREFIX "%s_sum " SECONDS "\n", name, FROM_US(histogram->sum_us));
}

static void put_gauges(output *out, const hf_snapshot *stats)
{
    put_gauge(out, "held", stats->holds, "Grants held now.");
    put_gauge(out, "waiting", stats->waiting, "Acquires in progress.");
    put_gauge(out, "unanswered_acquires", stats->unanswered, "Acquires in progress whose last request got no reply.");
    put_gauge(out, "unconfirmed_acquires", stats->unconfirmed, "Acquires in progress that wait for replicas.");
    put_gauge(out, "undelivered_releases", stats->undelivered, "Releases that have not reached the store yet.");
    put_seconds_family(out, "linger_seconds", "gauge", "Time for which a minimum hold still needs this client.");
    put(out, PREFIX "linger_seconds " SECONDS "\n", FROM_US(stats->lingers_ms * 1000));
}

static void put_counters(output *out, const hf_snapshot *stats)
{
    put_family(out, "acquires", "counter", "Finished acquires.");
    put(out, PREFIX "acquires_total{outcome=\"acquired\"} %" PRIu64 "\n", stats->acquired);
    put(out, PREFIX "acquires_total{outcome=\"reentered\"} %" PRIu64 "\n", stats->reentered);
    put(out, PREFIX "acquires_total{outcome=\"busy\"} %" PRIu64 "\n", stats->busy);
    put(out, PREFIX "acquires_total{outcome=\"cancelled\"} %" PRIu64 "\n", stats->cancelled);
    put(out, PREFIX "acquires_total{outcome=\"failed\"} %" PRIu64 "\n", stats->failed);
    put_counter(out, "released", stats->released, "Grants released.");
    put_counter(out, "lost", stats->lost, "Grants lost before their release.");
    put_counter(out, "renewed", stats->renewed, "Leases renewed.");
    put_family(out, "requests", "counter", "Requests to the store. One renewal request covers many leases.");
    put(out, PREFIX "requests_total{operation=\"attempt\"} %" PRIu64 "\n", stats->attempts);
    put(out, PREFIX "requests_total{operation=\"release\"} %" PRIu64 "\n", stats->releases);
    put(out, PREFIX "requests_total{operation=\"renew\"} %" PRIu64 "\n", stats->renewals);
    put_counter(out, "unrecorded", stats->unrecorded, "Runs and successes of jobs that could not be recorded.");
    put_counter(out, "request_errors", stats->server_errors, "Requests to the store that failed.");
    put_counter(out, "notifications", stats->news, "Notifications received from the store.");
}

static void put_snapshot(output *out, const hf_snapshot *stats)
{
    put_gauges(out, stats);
    put_counters(out, stats);
    put_histogram(out, "wait_seconds", &stats->waited, "Time from the call of an acquire to its grant.");
    put_histogram(out, "hold_seconds", &stats->held, "Time from a grant to its release.");
}

static void put_series(output *out, const char *name, const hf_prefix_waits *row)
{
    put(out, PREFIX "%s{prefix=\"", name);
    for (const char *c = row->label; *c != '\0'; c++)
        put(out, "%s%c", *c == '\\' || *c == '"' ? "\\" : "", *c);
    put(out, "\"} ");
}

static void put_prefixes(output *out, const hf_prefix_waits rows[], size_t count)
{
    put_family(out, "prefix_waiting", "gauge", "Callers that wait now, by the first part of the name.");
    for (size_t i = 0; i < count; i++) {
        put_series(out, "prefix_waiting", &rows[i]);
        put(out, "%" PRIu64 "\n", rows[i].waiting);
    }
    put_family(out, "prefix_waits", "counter", "Finished waits, with any outcome.");
    for (size_t i = 0; i < count; i++) {
        put_series(out, "prefix_waits_total", &rows[i]);
        put(out, "%" PRIu64 "\n", rows[i].waits);
    }
    put_seconds_family(out, "prefix_wait_seconds", "counter", "Time spent in finished waits.");
    for (size_t i = 0; i < count; i++) {
        put_series(out, "prefix_wait_seconds_total", &rows[i]);
        put(out, SECONDS "\n", FROM_US(rows[i].waited_us));
    }
}

static void put_transactions(output *out)
{
    hf_process_snapshot stats = {.size = sizeof stats};

    hf_process_stats(&stats);
    put_family(out, "transactions", "counter", "Transactions by outcome.");
    put(out, PREFIX "transactions_total{outcome=\"committed\"} %" PRIu64 "\n", stats.committed);
    put(out, PREFIX "transactions_total{outcome=\"repeated\"} %" PRIu64 "\n", stats.repeated);
    put(out, PREFIX "transactions_total{outcome=\"stale\"} %" PRIu64 "\n", stats.stale);
    put(out, PREFIX "transactions_total{outcome=\"busy\"} %" PRIu64 "\n", stats.busy);
    put(out, PREFIX "transactions_total{outcome=\"retried\"} %" PRIu64 "\n", stats.retried);
    put(out, PREFIX "transactions_total{outcome=\"unknown\"} %" PRIu64 "\n", stats.unknown);
    put(out, PREFIX "transactions_total{outcome=\"failed\"} %" PRIu64 "\n", stats.failed);
    put_counter(out, "take_overs", stats.take_overs, "Silent holders whose transaction this program has ended.");
}

/* `rows` has room for the prefixes of each client, and for those of transaction locks. */
static int64_t put_process(output *out, hf_client *const clients[], size_t count, hf_prefix_waits rows[])
{
    hf_snapshot sum = {0}, stats = {.size = sizeof stats};
    size_t      filled = (size_t)hf_prefix_stats(NULL, rows, HF_PREFIXES_MAX);

    for (size_t i = 0; i < count; i++) {
        int status = hf_stats(clients[i], &stats);
        if (status != HF_OK)
            return status;
        hf__snapshot_merge(&sum, &stats);
        filled += (size_t)hf_prefix_stats(clients[i], rows + filled, HF_PREFIXES_MAX);
    }
    put_snapshot(out, &sum);
    put_prefixes(out, rows, hf__prefix_waits_merge(rows, filled));
    put_transactions(out);
    put(out, "# EOF\n");
    return (int64_t)out->len;
}

int64_t hf_process_metrics(hf_client *const clients[], size_t count, char *buffer, size_t size)
{
    output out = {.buffer = buffer, .size = size};

    if ((buffer == NULL && size > 0) || (clients == NULL && count > 0))
        return HF_EINVALID;
    if (size > 0)
        buffer[0] = '\0';
    hf_prefix_waits *rows = calloc(count + 1, HF_PREFIXES_MAX * sizeof *rows);
    int64_t          len = rows != NULL ? put_process(&out, clients, count, rows) : HF_EEXHAUSTED;
    free(rows);
    return len;
}

int64_t hf_metrics(hf_client *client, char *buffer, size_t size)
{
    hf_snapshot stats = {.size = sizeof stats};
    output      out = {.buffer = buffer, .size = size};
    int         status;

    if (buffer == NULL && size > 0)
        return HF_EINVALID;
    if (size > 0)
        buffer[0] = '\0';
    if ((status = hf_stats(client, &stats)) != HF_OK)
        return status;
    put_snapshot(&out, &stats);
    put(&out, "# EOF\n");
    return (int64_t)out.len;
}
