/* SPDX-License-Identifier: MIT */
/* See hello.h. */
#include "stores/redis/net/handshake.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/name.h"
#include "base/password.h"
#include "stores/redis/protocol/resp.h"

#define FIXED_BYTES 400  /* upper bound of the handshake without user, password and client name */
#define SECRET_LEAST 3   /* a shorter password would be found in any text */
#define SECRET_PREFIX 16 /* of a longer one the server may show the beginning */

enum step { AUTH = 1, SELECT, SETNAME, TIME, INFO_SERVER, INFO_REPLICATION };

/* ---- asking ---- */

static void add_step(hf__hello *hello, hf__text *text, int step, const char *const words[])
{
    hf__resp_command(text, words);
    hello->steps[hello->asked++] = step;
}

static void add_auth(hf__hello *hello, const hf__redis_config *config, hf__text *text)
{
    size_t user_len = config->user != NULL ? strlen(config->user) : 0;

    hello->password =
        config->password_file != NULL ? hf__password_now(config->password_file) : strdup(config->password);
    if (hello->password == NULL) {
        text->failed = true;
        return;
    }
    /* Reserve space for the whole handshake, so that realloc() leaves no copy of the password behind. */
    hf__text_reserve(text, FIXED_BYTES + user_len + strlen(hello->password) + strlen(config->client_name));
    if (config->user != NULL)
        add_step(hello, text, AUTH, HF__WORDS("AUTH", config->user, hello->password));
    else
        add_step(hello, text, AUTH, HF__WORDS("AUTH", hello->password));
}

char *hf__hello_begin(hf__hello *hello, const hf__redis_config *config, hf__redis_facts *facts, size_t *len)
{
    hf__text text = {.bytes = NULL};
    char     db[16];

    memset(hello, 0, sizeof *hello);
    memset(facts, 0, sizeof *facts);
    hello->facts = facts;
    snprintf(db, sizeof db, "%d", config->db);
    if (config->password != NULL)
        add_auth(hello, config, &text);
    if (config->db != 0)
        add_step(hello, &text, SELECT, HF__WORDS("SELECT", db));
    add_step(hello, &text, SETNAME, HF__WORDS("CLIENT", "SETNAME", config->client_name));
    add_step(hello, &text, INFO_SERVER, HF__WORDS("INFO", "server"));
    if (!config->is_sentinel) { /* a Sentinel's clock and role do not matter */
        add_step(hello, &text, TIME, HF__WORDS("TIME"));
        add_step(hello, &text, INFO_REPLICATION, HF__WORDS("INFO", "replication"));
    }
    *len = text.len;
    if (!text.failed)
        return text.bytes;
    if (text.bytes != NULL)
        explicit_bzero(text.bytes, text.len);
    hf__text_finish(&text);
    hf__hello_finish(hello);
    return NULL;
}

void hf__hello_finish(hf__hello *hello)
{
    hf__password_wipe(hello->password);
    hello->password = NULL;
}

/* ---- what the server says of itself ---- */

/* The value of "key:" in the text of INFO. */
static void find(const redisReply *reply, const char *key, char *value, size_t size)
{
    size_t      key_len = strlen(key);
    const char *line = reply->str, *end = reply->str + reply->len;

    value[0] = '\0';
    while (line < end) {
        const char *stop = memchr(line, '\n', (size_t)(end - line));
        size_t      len = (size_t)((stop != NULL ? stop : end) - line);

        if (len > key_len && line[key_len] == ':' && memcmp(line, key, key_len) == 0) {
            const char *from = line + key_len + 1;
            size_t      count = len - key_len - 1;
            while (count > 0 && (from[count - 1] == '\r' || from[count - 1] == ' '))
                count--;
            hf__name_show(from, count, value, size);
            return;
        }
        line += len + 1;
    }
}

static int take_server(hf__redis_facts *facts, const hf__redis_config *config, const redisReply *reply,
                       const char *where, hf_error *err)
{
    char uptime[24], mode[16];
    bool is_sentinel;

    find(reply, "run_id", facts->run_id, sizeof facts->run_id);
    find(reply, "redis_version", facts->version, sizeof facts->version);
    find(reply, "valkey_version", facts->valkey, sizeof facts->valkey);
    find(reply, "uptime_in_seconds", uptime, sizeof uptime);
    facts->uptime_s = strtoll(uptime, NULL, 10);
    find(reply, "redis_mode", mode, sizeof mode);
    if (mode[0] == '\0')
        find(reply, "server_mode", mode, sizeof mode); /* Valkey */
    is_sentinel = strcmp(mode, "sentinel") == 0;
    if (config->is_sentinel && !is_sentinel && mode[0] != '\0')
        return hf__fail(err, HF_EREFUSED, "%s is no Sentinel but a Redis server (mode: %s)", where, mode);
    if (!config->is_sentinel && is_sentinel)
        return hf__fail(err, HF_EREFUSED,
                        "%s is a Sentinel and no server: write redis-sentinel://%s/name-of-the-master", where, where);
    return HF_OK;
}

static int take_role(hf__redis_facts *facts, const hf__redis_config *config, const redisReply *reply, const char *where,
                     hf_error *err)
{
    char role[16], host[128], port[16];

    find(reply, "role", role, sizeof role);
    facts->replica = strcmp(role, "slave") == 0 || strcmp(role, "replica") == 0;
    if (!facts->replica || config->any_role)
        return HF_OK;
    find(reply, "master_host", host, sizeof host);
    find(reply, "master_port", port, sizeof port);
    return hf__fail(err, HF_EUNREACHABLE,
                    "the Redis server %s is a replica of %s:%s and takes no locks (READONLY); the URL must lead to its "
                    "master",
                    where, host, port);
}

static void take_time(const hf__hello *hello, const redisReply *reply)
{
    hf__redis_facts *facts = hello->facts;
    int64_t          now_us = hf__now_us(), s, us;

    if (reply->type != REDIS_REPLY_ARRAY || reply->elements != 2 || reply->element[0]->type != REDIS_REPLY_STRING ||
        reply->element[1]->type != REDIS_REPLY_STRING)
        return;
    s = strtoll(reply->element[0]->str, NULL, 10);
    us = strtoll(reply->element[1]->str, NULL, 10);
    if (s < 0 || s > INT64_MAX / HF_US_PER_S / 2 || us < 0 || us >= HF_US_PER_S)
        return;
    facts->has_time = true;
    facts->round_trip_us = now_us - hello->sent_us;
    facts->offset_us = s * HF_US_PER_S + us - (hello->sent_us + facts->round_trip_us / 2);
}

/* ---- refusals ---- */

static bool begins(const redisReply *reply, const char *prefix)
{
    return strncasecmp(reply->str, prefix, strlen(prefix)) == 0;
}

/* States of the server that pass, whatever was asked. */
static bool is_passing(const redisReply *reply)
{
    static const char *const prefixes[] = {"LOADING",     "BUSY ",    "MASTERDOWN",
                                           "CLUSTERDOWN", "TRYAGAIN", "ERR max number of clients"};

    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++)
        if (begins(reply, prefixes[i]))
            return true;
    return false;
}

static const char *kind(const hf__redis_config *config)
{
    return config->is_sentinel ? "Sentinel" : "Redis server";
}

static int refuse_auth(const hf__hello *hello, const hf__redis_config *config, const redisReply *reply,
                       const char *where, const char *told, hf_error *err)
{
    const char *flaw = config->password_file != NULL ? hf__password_flaw(hello->password) : NULL;

    if (begins(reply, "WRONGPASS") || begins(reply, "ERR invalid password"))
        return hf__fail(err, HF_EREFUSED, "the %s %s refuses the %s: %s%s%s", kind(config), where,
                        config->user != NULL ? "user or the password" : "password", told, flaw != NULL ? "; " : "",
                        flaw != NULL ? flaw : "");
    if (begins(reply, "ERR wrong number of arguments") && config->user != NULL)
        return hf__fail(err, HF_EREFUSED, "the %s %s knows no users (Redis before 6): leave the user out", kind(config),
                        where);
    if (begins(reply, "ERR AUTH <password> called without") || begins(reply, "ERR Client sent AUTH"))
        return hf__fail(err, HF_EREFUSED, "the %s %s has no password set: leave it out of the URL, or set one",
                        kind(config), where);
    return hf__fail(err, HF_EREFUSED, "the %s %s refuses AUTH: %s", kind(config), where, told);
}

/* What the server says, to be shown. Some repeat what they did not understand: not our password. */
static void show(const hf__hello *hello, const redisReply *reply, char *told, size_t size)
{
    size_t len = hello->password != NULL ? strlen(hello->password) : 0;

    if (len > SECRET_PREFIX)
        len = SECRET_PREFIX;
    if (len >= SECRET_LEAST && memmem(reply->str, reply->len, hello->password, len) != NULL)
        snprintf(told, size, "an error that is not shown, since the password is in it");
    else
        hf__name_show(reply->str, reply->len, told, size);
}

static int ask_for_password(const hf__redis_config *config, const char *where, hf_error *err)
{
    if (config->is_sentinel)
        return hf__fail(err, HF_EREFUSED,
                        "the Sentinel %s wants a password: give it by sentinel-password=, sentinel-password-file=, or "
                        "in $HOLDFAST_SENTINEL_PASSWORD (that of the URL is for the servers)",
                        where);
    return hf__fail(err, HF_EREFUSED,
                    "the Redis server %s wants a password: give it in the URL (redis://user:password@host), by "
                    "password-file=, or in $HOLDFAST_REDIS_PASSWORD",
                    where);
}

static int judge_error(const hf__hello *hello, const hf__redis_config *config, int step, const redisReply *reply,
                       const char *where, hf_error *err)
{
    char told[160];

    show(hello, reply, told, sizeof told);
    if (is_passing(reply))
        return hf__fail(err, HF_EUNREACHABLE, "the Redis server %s is not ready: %s", where, told);
    if (step == AUTH)
        return refuse_auth(hello, config, reply, where, told, err);
    if (begins(reply, "NOAUTH") || begins(reply, "ERR operation not permitted"))
        return ask_for_password(config, where, err);
    if (begins(reply, "DENIED"))
        return hf__fail(err, HF_EREFUSED,
                        "the Redis server %s is in protected mode: set a password or bind address there", where);
    if (step == SELECT)
        return hf__fail(err, HF_EREFUSED, "the Redis server %s refuses database %d: %s", where, config->db, told);
    return HF_OK; /* a name, the time, INFO: good to have */
}

int hf__hello_answer(hf__hello *hello, const hf__redis_config *config, const redisReply *reply, const char *where,
                     hf_error *err)
{
    int step = hello->steps[hello->answered++];

    if (reply->type == REDIS_REPLY_ERROR)
        return judge_error(hello, config, step, reply, where, err);
    if ((step == AUTH || step == SELECT) && (reply->type != REDIS_REPLY_STATUS || strcmp(reply->str, "OK") != 0))
        return hf__fail(err, HF_EREFUSED, "%s does not answer like a Redis server", where);
    if (step == TIME)
        take_time(hello, reply);
    if (step == INFO_SERVER && reply->type == REDIS_REPLY_STRING)
        return take_server(hello->facts, config, reply, where, err);
    if (step == INFO_REPLICATION && reply->type == REDIS_REPLY_STRING)
        return take_role(hello->facts, config, reply, where, err);
    return HF_OK;
}

bool hf__hello_is_over(const hf__hello *hello)
{
    return hello->answered == hello->asked;
}
