/* SPDX-License-Identifier: MIT */
/* See http.h. */
#include "stores/etcd/net/http.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/error.h"
#include "base/time/clock.h"
#include "base/time/date.h"
#include "stores/net/dialer.h"

#define HEADERS_MAX 2048
#define METRICS_MAX (1 << 20)
#define GAUGE_MAX INT64_C(100000000000000000)

/* strptime() would expect the month in the program's locale, and timegm() takes a lock that a child could inherit. */
static int64_t parse_date(const char *headers)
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
    size_t      max;                    /* bytes of the reply */
    int64_t (*parse)(const char *text); /* gets what follows `start` */
} question;

static bool is_answered(const question *q, const hf__buffer *reply)
{
    const char *start = reply->len > 0 ? strstr(reply->bytes, q->start) : NULL;

    return start != NULL && strstr(start + strlen(q->start), q->end) != NULL;
}

/* To the dialer, the whole request and its reply are the handshake. */
typedef struct request {
    const question *question;
    char            text[HF__HOST_TEXT_SIZE + 64];
} request;

typedef struct exchange {
    hf__stream stream;
    bool       has_asked;
    hf__buffer reply;
} exchange;

static void destroy(hf__stream *stream)
{
    hf__buffer_finish(&((exchange *)stream)->reply);
    hf__stream_close(stream);
    free(stream);
}

static bool add_to_reply(void *reply, const char *bytes, size_t len)
{
    return hf__buffer_add(reply, bytes, len);
}

static int ask(hf__stream *stream, void *arg, hf_error *err)
{
    exchange      *self = (exchange *)stream;
    const request *r = arg;
    int            result;

    if (!self->has_asked && !hf__stream_queue(stream, r->text, strlen(r->text)))
        return hf__stream_fail(stream, HF__STREAM_NO_MEMORY, err);
    self->has_asked = true;
    result = hf__stream_flush(stream);
    if (result == 0)
        result = hf__stream_receive(stream, 0, add_to_reply, &self->reply, err);
    if (is_answered(r->question, &self->reply)) /* the end of the connection may arrive with the reply */
        return 1;
    if (self->reply.len >= r->question->max)
        return hf__fail(err, HF_EUNREACHABLE, "the reply of etcd at %s is too long", stream->address);
    return result < 0 ? hf__stream_fail(stream, result, err) : 0;
}

/* Returns what the question's parser makes of the reply, or 0. */
static int64_t get(hf__etcd_channel *channel, const question *q, int64_t until_us)
{
    static const hf__dial_protocol protocol = {.size = sizeof(exchange), .destroy = destroy, .shake_hands = ask};
    const hf__etcd_config         *config = channel->config;
    size_t                         turn = atomic_load(&channel->turn) - 1;
    hf__tls_config                 tls = config->tls;
    request                        r = {.question = q};
    const hf__dial_plan            plan = {.protocol = &protocol,
                                           .arg = &r,
                                           .kind = "etcd at",
                                           .tls = &tls,
                                           .hosts = &config->hosts[turn % config->host_count],
                                           .count = 1,
                                           .turn = turn / config->host_count,
                                           .timeout_us = until_us - hf__now_us(),
                                           .deadline_us = until_us,
                                           .is_deadline_fixed = true};
    char                           host[HF__HOST_TEXT_SIZE];
    hf__dialer                     dialer;
    int64_t                        value = 0;

    tls.http2 = false;
    hf__host_text(plan.hosts, host);
    snprintf(r.text, sizeof r.text, "GET %s\r\nHost: %s\r\n\r\n", q->target, host);
    hf__dialer_start(&dialer, &plan);
    if (hf__dialer_run(&dialer, channel->stopped.fd, nullptr) == HF_OK)
        value = q->parse(strstr(((exchange *)dialer.winner->stream)->reply.bytes, q->start) + strlen(q->start));
    hf__dialer_finish(&dialer);
    return value;
}

int64_t hf__etcd_date(hf__etcd_channel *channel, int64_t until_us)
{
    static const question version = {"/version HTTP/1.1", "", "\r\n\r\n", HEADERS_MAX, parse_date};

    return get(channel, &version, until_us);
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
    static const question metrics = {"/metrics HTTP/1.0", "\netcd_server_quota_backend_bytes ", "\n", METRICS_MAX,
                                     parse_gauge};

    return get(channel, &metrics, until_us);
}
