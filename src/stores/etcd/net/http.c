/* SPDX-License-Identifier: MIT */
/* See http.h. */
#include "stores/etcd/net/http.h"

#include <poll.h>
#include <stdio.h>

#include "base/time/clock.h"
#include "base/time/date.h"
#include "stores/etcd/net/race.h"

#define HEADERS_MAX 2048
#define METRICS_MAX (1 << 20)
#define GAUGE_MAX INT64_C(100000000000000000)

/* strptime() would expect the month in the program's locale, and timegm() takes a lock that a child could inherit. */
static int64_t parse(const char *headers)
{
    static const char months[] = "JanFebMarAprMayJunJulAugSepOctNovDec";
    const char       *line = strcasestr(headers, "\r\nDate:"), *found;
    hf__date          date;
    int               hour, minute, second;
    char              month[4];

    if (line == NULL ||
        sscanf(line, "%*s %*s %2d %3s %4d %2d:%2d:%2d", &date.day, month, &date.year, &hour, &minute, &second) != 6)
        return 0;
    if ((found = strstr(months, month)) == NULL || date.year <= 1970)
        return 0;
    date.month = (int)(found - months) / 3 + 1;
    return hf__utc_seconds(date, hour, minute, second);
}

/* The reply is complete enough when it has `start`, and `end` after that. */
typedef struct question {
    const char *target; /* the path and the protocol */
    const char *start, *end;
    size_t      max; /* bytes of the reply */
} question;

static bool is_answered(const question *q, const hf__buffer *reply)
{
    const char *start = reply->len > 0 ? strstr(reply->bytes, q->start) : NULL;

    return start != NULL && strstr(start + strlen(q->start), q->end) != NULL;
}

static bool add_to_reply(void *reply, const char *bytes, size_t len)
{
    return hf__buffer_add(reply, bytes, len);
}

static bool ask(hf__etcd_connection *c, const question *q, hf__buffer *reply, int64_t until_us, hf_error *err)
{
    char request[sizeof c->address + 64];

    snprintf(request, sizeof request, "GET %s\r\nHost: %s\r\n\r\n", q->target, c->address);
    hf__buffer_add(&c->plaintext, request, strlen(request));
    for (int got = 0; !is_answered(q, reply);) {
        if (reply->len >= q->max || hf__now_us() >= until_us || hf__etcd_connection_flush(c, err) != HF_OK ||
            (got == 0 && !hf__etcd_connection_wait(c, POLLIN, until_us)))
            return false;
        if ((got = hf__etcd_connection_read(c, add_to_reply, reply, err)) < 0)
            return is_answered(q, reply); /* the end of the connection may arrive with the reply */
    }
    return true;
}

static bool get(hf__etcd_channel *channel, const question *q, hf__buffer *reply, int64_t until_us)
{
    hf__etcd_endpoint   common = {.stop_fd = channel->stopped.fd, .deadline_us = until_us};
    hf__etcd_endpoint   endpoint = hf__etcd_endpoint_of(channel->config, atomic_load(&channel->turn) - 1, common);
    hf__tls_config      tls = channel->config->tls;
    hf__etcd_connection connection;
    hf_error            err;
    bool                answered;

    tls.http2 = false;
    endpoint.tls = tls.on ? &tls : NULL;
    answered = hf__etcd_connection_open(&connection, &endpoint, &until_us, &err) == HF_OK &&
               ask(&connection, q, reply, until_us, &err);
    hf__etcd_connection_close(&connection);
    return answered;
}

int64_t hf__etcd_date(hf__etcd_channel *channel, int64_t until_us)
{
    static const question version = {"/version HTTP/1.1", "", "\r\n\r\n", HEADERS_MAX};
    char                  headers[2 * HEADERS_MAX + 1] = "";
    hf__buffer            reply = {.bytes = headers, .capacity = sizeof headers, .borrowed = true};
    int64_t               seconds = get(channel, &version, &reply, until_us) ? parse(reply.bytes) : 0;

    hf__buffer_finish(&reply);
    return seconds;
}

/* The value is like 2.147483648e+09. strtod() would expect the decimal point of the program's locale. */
static int64_t parse_gauge(const char *text)
{
    long long value = 0;
    int       decimals = 0, exponent = 0;
    bool      has_point = false;

    for (; (*text == '.' || (*text >= '0' && *text <= '9')) && value < GAUGE_MAX; text++) {
        decimals += has_point;
        has_point = has_point || *text == '.';
        value = *text == '.' ? value : value * 10 + (*text - '0');
    }
    if (*text != '\n' && sscanf(text, "e+%2d", &exponent) != 1)
        return 0;
    for (; exponent > decimals && value < GAUGE_MAX; exponent--)
        value *= 10;
    return exponent == decimals ? value : 0;
}

/* HTTP/1.0 keeps the server from cutting the text into chunks. */
int64_t hf__etcd_quota(hf__etcd_channel *channel, int64_t until_us)
{
    static const question metrics = {"/metrics HTTP/1.0", "\netcd_server_quota_backend_bytes ", "\n", METRICS_MAX};
    hf__buffer            reply = {.bytes = NULL};
    int64_t               bytes = 0;

    if (get(channel, &metrics, &reply, until_us))
        bytes = parse_gauge(strstr(reply.bytes, metrics.start) + strlen(metrics.start));
    hf__buffer_finish(&reply);
    return bytes;
}
