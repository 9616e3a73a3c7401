/* SPDX-License-Identifier: MIT */
/* The statistics as OpenMetrics text. docs/reference/metrics.md lists the names. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/metric_table.h"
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

static void put_family(output *out, const family *f)
{
    put(out, "# HELP " PREFIX "%s %s\n# TYPE " PREFIX "%s %s\n", f->name, f->help, f->name, f->type);
    if (strstr(f->name, "_seconds") != nullptr)
        put(out, "# UNIT " PREFIX "%s seconds\n", f->name);
}

/* Begins a line of a gauge or a counter. */
static void put_name(output *out, const family *f)
{
    put(out, PREFIX "%s%s", f->name, strcmp(f->type, "counter") == 0 ? "_total" : "");
}

static void put_number(output *out, const family *f, uint64_t number)
{
    put_family(out, f);
    put_name(out, f);
    put(out, " %" PRIu64 "\n", number);
}

/* `numbers` has one for each value of the family's label. */
static void put_labelled(output *out, const family *f, const uint64_t numbers[])
{
    put_family(out, f);
    for (size_t i = 0; f->values[i] != nullptr; i++) {
        put_name(out, f);
        put(out, "{%s=\"%s\"} %" PRIu64 "\n", f->label, f->values[i], numbers[i]);
    }
}

static void put_histogram(output *out, const family *f, const hf_histogram *histogram)
{
    const char *name = f->name;
    size_t      bounded = sizeof histogram->bucket / sizeof histogram->bucket[0] - 1;
    uint64_t    below = 0;

    put_family(out, f);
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
    put_number(out, &HELD, stats->holds);
    put_number(out, &WAITING, stats->waiting);
    put_number(out, &UNANSWERED_ACQUIRES, stats->unanswered);
    put_number(out, &UNCONFIRMED_ACQUIRES, stats->unconfirmed);
    put_number(out, &UNDELIVERED_RELEASES, stats->undelivered);
    put_family(out, &LINGER_SECONDS);
    put_name(out, &LINGER_SECONDS);
    put(out, " " SECONDS "\n", FROM_US(stats->lingers_ms * 1000));
}

static void put_counters(output *out, const hf_snapshot *stats)
{
    put_labelled(out, &ACQUIRES,
                 (uint64_t[]){stats->acquired, stats->reentered, stats->busy, stats->cancelled, stats->failed});
    put_number(out, &RELEASED, stats->released);
    put_number(out, &LOST, stats->lost);
    put_number(out, &RENEWED, stats->renewed);
    put_labelled(out, &REQUESTS, (uint64_t[]){stats->attempts, stats->releases, stats->renewals});
    put_number(out, &UNRECORDED, stats->unrecorded);
    put_number(out, &REQUEST_ERRORS, stats->server_errors);
    put_number(out, &NOTIFICATIONS, stats->news);
}

static void put_snapshot(output *out, const hf_snapshot *stats)
{
    put_gauges(out, stats);
    put_counters(out, stats);
    put_histogram(out, &WAIT_SECONDS, &stats->waited);
    put_histogram(out, &HOLD_SECONDS, &stats->held);
}

static void put_series(output *out, const family *f, const hf_prefix_waits *row)
{
    put_name(out, f);
    put(out, "{%s=\"", f->label);
    for (const char *c = row->label; *c != '\0'; c++)
        put(out, "%s%c", *c == '\\' || *c == '"' ? "\\" : "", *c);
    put(out, "\"} ");
}

static void put_prefixes(output *out, const hf_prefix_waits rows[], size_t count)
{
    put_family(out, &PREFIX_WAITING);
    for (size_t i = 0; i < count; i++) {
        put_series(out, &PREFIX_WAITING, &rows[i]);
        put(out, "%" PRIu64 "\n", rows[i].waiting);
    }
    put_family(out, &PREFIX_WAITS);
    for (size_t i = 0; i < count; i++) {
        put_series(out, &PREFIX_WAITS, &rows[i]);
        put(out, "%" PRIu64 "\n", rows[i].waits);
    }
    put_family(out, &PREFIX_WAIT_SECONDS);
    for (size_t i = 0; i < count; i++) {
        put_series(out, &PREFIX_WAIT_SECONDS, &rows[i]);
        put(out, SECONDS "\n", FROM_US(rows[i].waited_us));
    }
}

static void put_transactions(output *out)
{
    hf_process_snapshot stats = {.size = sizeof stats};

    hf_process_stats(&stats);
    put_labelled(out, &TRANSACTIONS,
                 (uint64_t[]){stats.committed, stats.repeated, stats.stale, stats.busy, stats.retried, stats.unknown,
                              stats.failed});
    put_number(out, &TAKE_OVERS, stats.take_overs);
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
