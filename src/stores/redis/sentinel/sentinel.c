/* SPDX-License-Identifier: MIT */
/* See sentinel.h. */
#include "stores/redis/sentinel/sentinel.h"

#include <poll.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/id.h"
#include "base/name.h"
#include "base/thread.h"
#include "stores/redis/connection/event_loop.h"
#include "stores/redis/net/connection.h"
#include "stores/redis/net/endpoint.h"
#include "stores/redis/protocol/reason.h"
#include "stores/redis/protocol/reply.h"
#include "stores/redis/protocol/resp.h"
#include "stores/redis/sentinel/vote.h"

#define HF__SENTINEL_AWAITS 12

#define QUERY_EVENT_MS 50 /* between two questions, however many want to know */
#define ASK_DOUBT_MS 500
#define ASK_MS 10000     /* asked again at the latest */
#define ASK_DEAF_MS 1000 /* where it tells nothing by itself */
#define GAP_MS 100       /* between two connections, doubled with each failure */
#define GAP_MOST_MS 2000
#define FAILURES_MOST 6

#define PATIENCE_MS 1000 /* until the most recent word is taken, where they do not agree */

typedef struct hf__sentinel_line {
    struct hf__sentinel *sentinel;
    hf__event_source        source;
    hf__endpoint               endpoint; /* this one Sentinel */
    char                 where[300];
    atomic_int           ask; /* enum hf__sentinel_ask: somebody wants to know */

    /* The pump's. */
    hf__connection          *conn;
    bool               open;
    bool               deaf; /* it will not let us subscribe */
    unsigned char      awaits[HF__SENTINEL_AWAITS];
    size_t             await_from, await_count;
    hf__sentinel_word  asked; /* what it has answered so far */
    hf__sentinel_info asked_info;
    char               refusal[160];
    int64_t            asked_us, connect_us;
    unsigned           failures;

    /* Under sentinel->mutex. */
    hf__sentinel_word  word;
    hf__sentinel_info info;
    bool               pending;  /* it may answer soon */
    bool               refused;  /* it answered, and will not: a password, say */
    char               why[200]; /* it said nothing: the reason */
} hf__sentinel_line;

/* DOUBT: somebody cannot reach the master, as all clients can not, and Sentinels have much to do then. NEWS: a Sentinel
 * said something, so that it is worth it. */
enum hf__sentinel_ask { HF__ASK_NOT = 0, HF__ASK_DOUBT, QUERY_EVENT };

struct hf__sentinel {
    const hf__redis_config *config; /* of the servers; config->sentinels is the lines' */
    hf__event_loop               *loop;
    hf__endpoint                 *endpoint;

    /* The master is another one from now on: at was set. On the pump's thread, with no lock held. */
    void (*moved)(void *arg, const hf_error *why);
    void *arg;

    pthread_mutex_t   mutex; /* of the rest, and of parts of the lines */
    pthread_cond_t    answered;
    hf__sentinel_line lines[HF__SENTINELS_MAX];
    size_t            count, regular; /* all; those of the URL, which come first */
    bool              spares;         /* the others are to be asked, too */
    bool              stopped;
    hf__sentinel_word now;          /* what was taken */
    int64_t           undecided_us; /* since when they do not agree; 0: they do */
};

/* From any thread, with any lock held. */
static void request_query(hf__sentinel_line *line, enum hf__sentinel_ask why)
{
    int before = atomic_load(&line->ask);

    while (before < (int)why)
        if (atomic_compare_exchange_weak(&line->ask, &before, (int)why)) {
            hf__event_loop_wake(line->sentinel->loop, &line->source);
            return;
        }
}

/* ------------------------------------------------------------------ deciding ---------------------------------- */

static void gather(const hf__sentinel *sentinel, hf__sentinel_word *words)
{
    for (size_t i = 0; i < sentinel->count; i++)
        words[i] = sentinel->lines[i].word;
}

static bool any_pending(const hf__sentinel *sentinel, size_t from, size_t to)
{
    for (size_t i = from; i < to; i++)
        if (sentinel->lines[i].pending)
            return true;
    return false;
}

static void ask_all(hf__sentinel *sentinel, enum hf__sentinel_ask why)
{
    for (size_t i = 0; i < sentinel->count; i++)
        request_query(&sentinel->lines[i], why);
}

/* Under the mutex. True: it is another master than before. */
static bool adopt(hf__sentinel *sentinel, const hf__sentinel_word *word)
{
    hf__redis_host host = {.name = (char *)word->host, .port = (char *)word->port};
    hf__hosts     *hosts;

    if (hf__sentinel_same(word, &sentinel->now)) {
        sentinel->now.epoch = word->epoch;
        return false;
    }
    hosts = hf__hosts_new(&host, 1);
    if (hosts == NULL) /* the next answer tries again */
        return false;
    sentinel->now = *word;
    hf__endpoint_set(sentinel->endpoint, hosts);
    return true;
}

/* Under the mutex. True: it is another master than before. */
static bool decide(hf__sentinel *sentinel, int64_t now_us)
{
    hf__sentinel_word words[HF__SENTINELS_MAX];
    size_t            voices, majority;
    bool              patient;
    int               taken;

    gather(sentinel, words);
    voices = hf__sentinel_voices(words, sentinel->count);
    majority = hf__sentinel_majority(words, sentinel->count);
    sentinel->spares = voices < majority && !any_pending(sentinel, 0, sentinel->regular);
    for (size_t i = sentinel->regular; sentinel->spares && i < sentinel->count; i++)
        hf__event_loop_wake(sentinel->loop, &sentinel->lines[i].source);
    if (sentinel->undecided_us == 0)
        sentinel->undecided_us = now_us;
    patient = (voices >= majority || any_pending(sentinel, 0, sentinel->regular)) &&
              now_us < hf__after_ms(sentinel->undecided_us, PATIENCE_MS);
    taken = hf__sentinel_vote(words, sentinel->count, &sentinel->now, patient);
    if (taken < 0)
        return false;
    sentinel->undecided_us = 0;
    return adopt(sentinel, &words[taken]);
}

/* Under the mutex, which it lets go of at the end. */
static void decide_and_tell(hf__sentinel *sentinel)
{
    bool     first = !sentinel->now.said;
    bool     moved = decide(sentinel, hf__now_us());
    void    *arg = sentinel->arg;
    hf_error why;
    void (*tell)(void *, const hf_error *) = moved && !first && !sentinel->stopped ? sentinel->moved : NULL;

    hf__fail(&why, HF_EUNREACHABLE, "the Sentinels name %s:%s as the master %s now", sentinel->now.host,
             sentinel->now.port, sentinel->config->master_name);
    pthread_cond_broadcast(&sentinel->answered);
    pthread_mutex_unlock(&sentinel->mutex);
    if (tell != NULL)
        tell(arg, &why);
}

/* ------------------------------------------------------------------ the lines' -------------------------------- */

/* The line has an answer; or it has none, and says why (refused: it will not have us). */
static void on_master_reported(hf__sentinel *sentinel, hf__sentinel_line *line)
{
    bool changed;

    pthread_mutex_lock(&sentinel->mutex);
    line->asked.spare = line->word.spare;
    changed = line->asked.epoch > line->word.epoch || !hf__sentinel_same(&line->asked, &line->word);
    line->word = line->asked;
    line->info = line->asked_info;
    line->pending = line->refused = false;
    line->why[0] = '\0';
    if (changed && !hf__sentinel_same(&line->word, &sentinel->now))
        ask_all(sentinel, QUERY_EVENT);
    decide_and_tell(sentinel);
}

static void on_peer_failed(hf__sentinel *sentinel, hf__sentinel_line *line, const char *why, bool refused)
{
    pthread_mutex_lock(&sentinel->mutex);
    line->word.said = false;
    line->pending = false;
    line->refused = refused;
    snprintf(line->why, sizeof line->why, "%s", why);
    decide_and_tell(sentinel);
}

static bool peer_init(hf__sentinel_line *line, struct hf__sentinel *sentinel, const hf__redis_host *host, bool spare);

/* It names another Sentinel. */
static void add_discovered_peer(hf__sentinel *sentinel, const char *host, const char *port)
{
    hf__redis_host place = {.name = (char *)host, .port = (char *)port};
    char           where[300];

    snprintf(where, sizeof where, strchr(host, ':') != NULL ? "[%.255s]:%s" : "%.255s:%s", host, port);
    pthread_mutex_lock(&sentinel->mutex);
    for (size_t i = 0; i < sentinel->count; i++)
        if (strcasecmp(sentinel->lines[i].where, where) == 0)
            goto known;
    if (sentinel->count < HF__SENTINELS_MAX && !sentinel->stopped &&
        peer_init(&sentinel->lines[sentinel->count], sentinel, &place, true))
        hf__event_loop_add(sentinel->loop, &sentinel->lines[sentinel->count++].source);
known:
    pthread_mutex_unlock(&sentinel->mutex);
}

/* Whether a line to one that is not of the URL should be there. */
static bool wants_discovered(hf__sentinel *sentinel)
{
    bool wants;

    pthread_mutex_lock(&sentinel->mutex);
    wants = sentinel->spares;
    pthread_mutex_unlock(&sentinel->mutex);
    return wants;
}

/* It told that something happens to the master: all are asked. */
static void on_failover_event(hf__sentinel *sentinel)
{
    pthread_mutex_lock(&sentinel->mutex);
    ask_all(sentinel, QUERY_EVENT);
    pthread_mutex_unlock(&sentinel->mutex);
}

/* Nothing agrees: asks again soon, and takes what there is when that has lasted. Returns when to look again. */
static int64_t resolve_disagreement(hf__sentinel *sentinel, int64_t now_us)
{
    int64_t due_us;

    pthread_mutex_lock(&sentinel->mutex);
    due_us = sentinel->undecided_us != 0 ? hf__after_ms(sentinel->undecided_us, PATIENCE_MS) : HF_NEVER_US;
    if (due_us > now_us) {
        if (due_us != HF_NEVER_US)
            ask_all(sentinel, QUERY_EVENT);
        pthread_mutex_unlock(&sentinel->mutex);
        return due_us;
    }
    decide_and_tell(sentinel);
    return HF_NEVER_US;
}

enum await { AWAIT_OFF = 1, AWAIT_ADDRESS, AWAIT_MASTER, AWAIT_OTHERS, AWAIT_ON };

/* What is listened to: a switch is over; a replica has become the master, as who leads the switch sees first. */
static const char *const channels[] = {"+switch-master", "+promoted-slave"};
#define CHANNELS (sizeof channels / sizeof channels[0])

/* ------------------------------------------------------------------ the link ---------------------------------- */

static void drop(hf__sentinel_line *line)
{
    hf__connection_reset(line->conn);
    line->conn = NULL;
    line->open = line->deaf = false;
    line->await_count = 0;
}

static void fail(hf__sentinel_line *line, const hf_error *err, int64_t now_us)
{
    int64_t gap_ms = GAP_MS << (line->failures < FAILURES_MOST ? line->failures : FAILURES_MOST);

    if (gap_ms > GAP_MOST_MS || err->status == HF_EREFUSED)
        gap_ms = GAP_MOST_MS;
    line->failures++;
    line->connect_us = hf__after_ms(now_us, gap_ms / 2 + hf__random_below(gap_ms / 2 + 1));
    drop(line);
    on_peer_failed(line->sentinel, line, err->text, err->status == HF_EREFUSED);
}

static void begin(hf__sentinel_line *line, int64_t now_us)
{
    const hf__redis_config *config = line->sentinel->config->sentinels;
    hf_error                err;

    line->conn = hf__connection_new(config, &line->endpoint, hf__after_ms(now_us, config->server_timeout_ms));
    if (line->conn != NULL)
        return;
    hf__fail(&err, HF_EEXHAUSTED, "out of memory for a connection to a Sentinel");
    fail(line, &err, now_us);
}

/* ------------------------------------------------------------------ asking ------------------------------------ */

static void await(hf__sentinel_line *line, enum await what)
{
    line->awaits[(line->await_from + line->await_count++) % HF__SENTINEL_AWAITS] = (unsigned char)what;
}

static bool say(hf__sentinel_line *line, enum await what, const char *const words[])
{
    hf__text text = {.bytes = NULL};
    bool     queued;

    hf__resp_command(&text, words);
    queued = !text.failed && hf__connection_queue(line->conn, text.bytes, text.len);
    hf__text_finish(&text);
    if (queued)
        await(line, what);
    return queued;
}

static bool say_all(hf__sentinel_line *line, bool subscribed)
{
    const char *name = line->sentinel->config->master_name;
    bool        said = true;

    for (size_t i = 0; i < CHANNELS && subscribed; i++)
        said = said && say(line, AWAIT_OFF, HF__WORDS("UNSUBSCRIBE", channels[i]));
    said = said && say(line, AWAIT_ADDRESS, HF__WORDS("SENTINEL", "GET-MASTER-ADDR-BY-NAME", name));
    said = said && say(line, AWAIT_MASTER, HF__WORDS("SENTINEL", "MASTER", name));
    said = said && say(line, AWAIT_OTHERS, HF__WORDS("SENTINEL", "SENTINELS", name));
    for (size_t i = 0; i < CHANNELS && !line->deaf; i++)
        said = said && say(line, AWAIT_ON, HF__WORDS("SUBSCRIBE", channels[i]));
    return said;
}

/* `subscribed`: so far. */
static void ask(hf__sentinel_line *line, bool subscribed, int64_t now_us)
{
    hf_error err;

    atomic_store(&line->ask, HF__ASK_NOT);
    memset(&line->asked, 0, sizeof line->asked);
    memset(&line->asked_info, 0, sizeof line->asked_info);
    line->refusal[0] = '\0';
    line->asked_us = now_us;
    hf__fail(&err, HF_EEXHAUSTED, "out of memory for a question to a Sentinel");
    if (!say_all(line, subscribed) || hf__connection_flush(line->conn, &err) != HF_OK)
        fail(line, &err, now_us);
}

static int64_t ask_due_us(const hf__sentinel_line *line)
{
    int why = atomic_load(&line->ask);

    if (why != HF__ASK_NOT)
        return hf__after_ms(line->asked_us, why == QUERY_EVENT ? QUERY_EVENT_MS : ASK_DOUBT_MS);
    return hf__after_ms(line->asked_us, line->deaf ? ASK_DEAF_MS : ASK_MS);
}

/* ------------------------------------------------------------------ answers ----------------------------------- */

static bool is_text(const redisReply *reply)
{
    return reply->type == REDIS_REPLY_STRING || reply->type == REDIS_REPLY_STATUS;
}

/* A host and a port as a Sentinel may announce them. */
static bool is_place(const char *host, const char *port)
{
    size_t len = strnlen(host, 256), digits = strspn(port, "0123456789");

    for (size_t i = 0; i < len; i++)
        if ((unsigned char)host[i] <= ' ' || (unsigned char)host[i] >= 0x7f)
            return false;
    return len > 0 && len < 256 && digits > 0 && digits <= 5 && port[digits] == '\0';
}

static void note_refusal(hf__sentinel_line *line, const redisReply *reply)
{
    if (line->refusal[0] == '\0')
        hf__name_show(reply->str, reply->len, line->refusal, sizeof line->refusal);
}

static void take_address(hf__sentinel_line *line, const redisReply *reply)
{
    if (reply->type == REDIS_REPLY_ERROR)
        note_refusal(line, reply);
    if (reply->type != REDIS_REPLY_ARRAY || reply->elements != 2 || !is_text(reply->element[0]) ||
        !is_text(reply->element[1]) || !is_place(reply->element[0]->str, reply->element[1]->str))
        return;
    line->asked.said = true;
    snprintf(line->asked.host, sizeof line->asked.host, "%s", reply->element[0]->str);
    snprintf(line->asked.port, sizeof line->asked.port, "%s", reply->element[1]->str);
}

/* The value of a field in a flat list of fields and values; NULL: none. */
static const redisReply *field(const redisReply *reply, const char *name)
{
    for (size_t i = 0; reply->type == REDIS_REPLY_ARRAY && i + 1 < reply->elements; i += 2)
        if (is_text(reply->element[i]) && strcmp(reply->element[i]->str, name) == 0)
            return reply->element[i + 1];
    return NULL;
}

static int64_t number(const redisReply *reply, const char *name)
{
    const redisReply *value = field(reply, name);

    return value != NULL ? hf__answer_number(value, 0) : 0;
}

static void take_master(hf__sentinel_line *line, const redisReply *reply)
{
    const redisReply *flags = field(reply, "flags");

    if (reply->type == REDIS_REPLY_ERROR)
        note_refusal(line, reply);
    line->asked.epoch = number(reply, "config-epoch");
    line->asked_info = (hf__sentinel_info){.quorum = number(reply, "quorum"),
                                             .replicas = number(reply, "num-slaves"),
                                             .others = number(reply, "num-other-sentinels"),
                                             .down_after_ms = number(reply, "down-after-milliseconds"),
                                             .failover_timeout_ms = number(reply, "failover-timeout")};
    if (flags != NULL && is_text(flags))
        hf__name_show(flags->str, flags->len, line->asked_info.flags, sizeof line->asked_info.flags);
}

static void take_others(hf__sentinel_line *line, const redisReply *reply)
{
    for (size_t i = 0; reply->type == REDIS_REPLY_ARRAY && i < reply->elements; i++) {
        const redisReply *ip = field(reply->element[i], "ip"), *port = field(reply->element[i], "port");
        if (ip != NULL && port != NULL && is_text(ip) && is_text(port) && is_place(ip->str, port->str))
            add_discovered_peer(line->sentinel, ip->str, port->str);
    }
}

/* All three answers are there. */
static void conclude(hf__sentinel_line *line)
{
    char why[200];

    line->failures = 0;
    if (line->asked.said) {
        on_master_reported(line->sentinel, line);
        return;
    }
    snprintf(why, sizeof why, "%s", line->refusal[0] != '\0' ? line->refusal : "it knows no master of this name");
    on_peer_failed(line->sentinel, line, why, true);
}

static void take_answer(hf__sentinel_line *line, const redisReply *reply)
{
    enum await what = line->awaits[line->await_from % HF__SENTINEL_AWAITS];

    line->await_from = (line->await_from + 1) % HF__SENTINEL_AWAITS;
    line->await_count--;
    if (what == AWAIT_ADDRESS)
        take_address(line, reply);
    else if (what == AWAIT_MASTER)
        take_master(line, reply);
    else if (what == AWAIT_ON && reply->type == REDIS_REPLY_ERROR)
        line->deaf = true;
    if (what != AWAIT_OTHERS)
        return;
    take_others(line, reply);
    conclude(line);
}

/* A Sentinel may watch over many masters; each message names whom it concerns. */
static bool is_message(const redisReply *reply)
{
    return reply->type == REDIS_REPLY_ARRAY && reply->elements == 3 && is_text(reply->element[0]) &&
           strcmp(reply->element[0]->str, "message") == 0;
}

static void take_reply(hf__sentinel_line *line, const redisReply *reply, int64_t now_us)
{
    const char *name = line->sentinel->config->master_name;
    hf_error    err;

    if (is_message(reply)) {
        if (is_text(reply->element[2]) && strstr(reply->element[2]->str, name) != NULL)
            on_failover_event(line->sentinel);
    } else if (line->await_count > 0) {
        take_answer(line, reply);
    } else {
        hf__fail(&err, HF_EUNREACHABLE, "the Sentinel %s sent what nobody asked for", line->where);
        fail(line, &err, now_us);
    }
}

static void hear(hf__sentinel_line *line, int64_t now_us)
{
    redisReply *reply = NULL;
    hf_error    err;
    int         status = hf__connection_has_unsent(line->conn) ? hf__connection_flush(line->conn, &err) : HF_OK;

    if (status == HF_OK && hf__connection_fill(line->conn, 0, &err) < 0)
        status = HF_EUNREACHABLE;
    while (status == HF_OK && line->conn != NULL && (status = hf__connection_next(line->conn, &reply, &err)) == HF_OK &&
           reply != NULL) {
        take_reply(line, reply, now_us);
        freeReplyObject(reply);
    }
    if (status < 0 && line->conn != NULL)
        fail(line, &err, now_us);
}

/* ------------------------------------------------------------------ the step ---------------------------------- */

static void open_on(hf__sentinel_line *line, int64_t now_us)
{
    hf_error err;
    int      state = hf__connection_advance(line->conn, &err);

    if (state < 0) {
        fail(line, &err, now_us);
    } else if (state == HF__CONNECTION_OPEN) {
        line->open = true;
        ask(line, false, now_us);
    }
}

static void work(hf__sentinel_line *line, int64_t now_us)
{
    int64_t  timeout_ms = line->sentinel->config->sentinels->server_timeout_ms;
    hf_error err;

    hear(line, now_us);
    if (line->conn == NULL)
        return;
    if (line->await_count == 0) {
        if (ask_due_us(line) <= now_us)
            ask(line, !line->deaf, now_us);
    } else if (hf__after_ms(line->asked_us, timeout_ms) <= now_us) {
        hf__fail(&err, HF_EUNREACHABLE, "it did not answer for %lld ms", (long long)timeout_ms);
        fail(line, &err, now_us);
    }
}

static int64_t wants(const hf__sentinel_line *line, struct pollfd *want)
{
    if (line->conn == NULL)
        return line->connect_us;
    if (!line->open)
        return hf__connection_poll_for(line->conn, want);
    want->fd = hf__connection_fd(line->conn);
    want->events = hf__connection_has_unsent(line->conn) ? POLLIN | POLLOUT : POLLIN;
    if (line->await_count > 0)
        return hf__after_ms(line->asked_us, line->sentinel->config->sentinels->server_timeout_ms);
    return ask_due_us(line);
}

static int64_t step(void *arg, struct pollfd *want)
{
    hf__sentinel_line *line = arg;
    int64_t            now_us = hf__now_us(), due_us, tend_us;

    want->fd = -1;
    if (line->word.spare && !wants_discovered(line->sentinel)) {
        drop(line);
        return HF_NEVER_US;
    }
    if (line->conn == NULL && line->connect_us <= now_us)
        begin(line, now_us);
    if (line->conn != NULL && !line->open)
        open_on(line, now_us);
    if (line->conn != NULL && line->open)
        work(line, now_us);
    tend_us = resolve_disagreement(line->sentinel, now_us);
    due_us = wants(line, want);
    return due_us < tend_us ? due_us : tend_us;
}

/* False: no memory, and nothing to finish. The line begins to work when hf__sentinel_line_start() was called. */
static bool peer_init(hf__sentinel_line *line, struct hf__sentinel *sentinel, const hf__redis_host *host, bool spare)
{
    memset(line, 0, sizeof *line);
    line->sentinel = sentinel;
    line->source = (hf__event_source){.step = step, .arg = line};
    line->word.spare = spare;
    line->pending = true;
    snprintf(line->where, sizeof line->where, strchr(host->name, ':') != NULL ? "[%.255s]:%s" : "%.255s:%s", host->name,
             host->port);
    return hf__endpoint_init(&line->endpoint, host, 1);
}

static void peer_finish(hf__sentinel_line *line)
{
    drop(line);
    hf__endpoint_finish(&line->endpoint);
}

/* ------------------------------------------------------------------ what the place asks ------------------------ */

static void on_stale(void *arg, const hf__hosts *hosts)
{
    hf__sentinel *sentinel = arg;
    bool          ours;

    pthread_mutex_lock(&sentinel->mutex);
    ours = hosts->count == 1 && strcmp(hosts->list[0].name, sentinel->now.host) == 0 &&
           strcmp(hosts->list[0].port, sentinel->now.port) == 0;
    if (ours && !sentinel->stopped)
        ask_all(sentinel, HF__ASK_DOUBT);
    pthread_mutex_unlock(&sentinel->mutex);
}

/* "s1:26379: does not answer, s2:26379: names h:p"; under the mutex. */
static void tell_lines(const hf__sentinel *sentinel, char *text, size_t size)
{
    char   master[160];
    size_t used = 0;

    text[0] = '\0';
    for (size_t i = 0; i < sentinel->count; i++) {
        const hf__sentinel_line *line = &sentinel->lines[i];
        const char              *why = line->why[0] != '\0' ? line->why : "no answer";
        size_t                   room = (size - used) / (sentinel->count - i);
        if (line->word.spare && !line->word.said)
            continue;
        if (line->word.said) {
            snprintf(master, sizeof master, "%.60s:%s%s", line->word.host, line->word.port,
                     strstr(line->info.flags, "down") != NULL ? ", down" : "");
            why = master;
        }
        used += hf__reason_add(text + used, room, used > 0 ? ", " : "", line->where, why);
    }
}

static void describe_outage(void *arg, const char *why, char *text, size_t size)
{
    hf__sentinel *sentinel = arg;
    const char   *name = sentinel->config->master_name;
    char          lines[220];
    int           used;

    pthread_mutex_lock(&sentinel->mutex);
    tell_lines(sentinel, lines, sizeof lines);
    if (sentinel->now.said && why[0] != '\0') {
        used = snprintf(text, size, "the Sentinels (%s) name no other master for %.60s, and: ", lines, name);
        if (used > 0 && (size_t)used < size)
            hf__reason_cut(text + used, size - (size_t)used, why, "");
    } else if (sentinel->now.said) {
        snprintf(text, size, "no connection in time to the master that the Sentinels (%s) name for %.60s", lines, name);
    } else {
        snprintf(text, size, "the Sentinels (%s) name no master for %.60s: look whether the name and they are right",
                 lines, name);
    }
    pthread_mutex_unlock(&sentinel->mutex);
}

void hf__sentinel_look(hf__sentinel *sentinel, hf__sentinel_report *report)
{
    pthread_mutex_lock(&sentinel->mutex);
    memset(report, 0, sizeof *report);
    report->count = sentinel->count;
    report->regular = sentinel->regular;
    report->now = sentinel->now;
    for (size_t i = 0; i < sentinel->count; i++) {
        report->words[i] = sentinel->lines[i].word;
        report->info[i] = sentinel->lines[i].info;
        memcpy(report->where[i], sentinel->lines[i].where, sizeof report->where[i]);
        memcpy(report->why[i], sentinel->lines[i].why, sizeof report->why[i]);
    }
    pthread_mutex_unlock(&sentinel->mutex);
}

hf__endpoint *hf__sentinel_endpoint(hf__sentinel *sentinel, size_t which)
{
    return &sentinel->lines[which].endpoint; /* lines come, and do not go */
}

/* ------------------------------------------------------------------ life -------------------------------------- */

/* Nobody has named a master, and nobody is about to; under the mutex. */
static bool is_hopeless(const hf__sentinel *sentinel)
{
    for (size_t i = 0; i < sentinel->count; i++)
        if (sentinel->lines[i].word.said)
            return false;
    return !any_pending(sentinel, 0, sentinel->spares ? sentinel->count : sentinel->regular);
}

static int await_first(hf__sentinel *sentinel, int64_t deadline_us, hf_error *err)
{
    bool refused = false, named;
    char text[sizeof err->text];

    pthread_mutex_lock(&sentinel->mutex);
    while (!sentinel->now.said && !is_hopeless(sentinel) && hf__now_us() < deadline_us)
        hf__cond_wait_until(&sentinel->answered, &sentinel->mutex, deadline_us);
    named = sentinel->now.said;
    for (size_t i = 0; i < sentinel->count; i++)
        refused = refused || sentinel->lines[i].refused;
    pthread_mutex_unlock(&sentinel->mutex);
    if (named)
        return HF_OK;
    describe_outage(sentinel, "", text, sizeof text);
    return hf__fail(err, refused ? HF_EREFUSED : HF_EUNREACHABLE, "%s", text);
}

/* One Sentinel has one vote. */
static bool is_named_before(const hf__redis_config *config, size_t which)
{
    const hf__redis_host *hosts = config->hosts;

    for (size_t i = 0; i < which; i++)
        if (strcasecmp(hosts[i].name, hosts[which].name) == 0 && strcmp(hosts[i].port, hosts[which].port) == 0)
            return true;
    return false;
}

static hf__sentinel *make(const hf__redis_config *config, hf__event_loop *loop, hf__endpoint *endpoint)
{
    hf__sentinel *sentinel = calloc(1, sizeof *sentinel);

    if (sentinel == NULL)
        return NULL;
    sentinel->config = config;
    sentinel->loop = loop;
    sentinel->endpoint = endpoint;
    pthread_mutex_init(&sentinel->mutex, NULL);
    hf__cond_init(&sentinel->answered);
    for (size_t i = 0; i < config->sentinels->host_count; i++) {
        if (is_named_before(config->sentinels, i))
            continue;
        if (!peer_init(&sentinel->lines[sentinel->count], sentinel, &config->sentinels->hosts[i], false)) {
            hf__sentinel_free(sentinel);
            return NULL;
        }
        sentinel->count++;
    }
    sentinel->regular = sentinel->count;
    return sentinel;
}

int hf__sentinel_open(hf__sentinel **made, const hf__redis_config *config, hf__event_loop *loop, hf__endpoint *endpoint,
                      int64_t deadline_us, hf_error *err)
{
    hf__sentinel *sentinel = make(config, loop, endpoint);
    int           status;

    *made = NULL;
    if (sentinel == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for Sentinels");
    endpoint->on_stale = on_stale;
    endpoint->describe_outage = describe_outage;
    endpoint->arg = sentinel;
    for (size_t i = 0; i < sentinel->regular; i++)
        hf__event_loop_add(sentinel->loop, &sentinel->lines[i].source);
    status = await_first(sentinel, deadline_us, err);
    if (status == HF_OK) {
        *made = sentinel;
        return HF_OK;
    }
    hf__sentinel_stop(sentinel);
    hf__sentinel_free(sentinel);
    return status;
}

void hf__sentinel_follow(hf__sentinel *sentinel, void (*moved)(void *arg, const hf_error *why), void *arg)
{
    pthread_mutex_lock(&sentinel->mutex);
    sentinel->moved = moved;
    sentinel->arg = arg;
    pthread_mutex_unlock(&sentinel->mutex);
}

void hf__sentinel_stop(hf__sentinel *sentinel)
{
    size_t count;

    if (sentinel == NULL)
        return;
    pthread_mutex_lock(&sentinel->mutex);
    count = sentinel->stopped ? 0 : sentinel->count;
    sentinel->stopped = true;
    pthread_mutex_unlock(&sentinel->mutex);
    for (size_t i = 0; i < count; i++)
        hf__event_loop_remove(sentinel->loop, &sentinel->lines[i].source);
}

void hf__sentinel_free(hf__sentinel *sentinel)
{
    if (sentinel == NULL)
        return;
    for (size_t i = 0; i < sentinel->count; i++)
        peer_finish(&sentinel->lines[i]);
    pthread_cond_destroy(&sentinel->answered);
    pthread_mutex_destroy(&sentinel->mutex);
    free(sentinel);
}
