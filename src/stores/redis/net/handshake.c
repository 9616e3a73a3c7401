/* SPDX-License-Identifier: MIT */
/* The handshake of a new connection. See handshake.h. */
#include "stores/redis/net/handshake.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/error.h"
#include "base/name.h"
#include "base/time/clock.h"
#include "base/url/password.h"
#include "stores/redis/protocol/info.h"
#include "stores/redis/protocol/resp.h"

#define FIXED_BYTES 400  /* upper bound of the handshake without user, password and client name */
#define SECRET_MIN 3     /* a shorter password would match almost any text */
#define SECRET_PREFIX 16 /* the server may echo only the start of a longer password */

enum step { AUTH = 1, SELECT, SETNAME, TIME, INFO_SERVER, INFO_REPLICATION, INFO_MEMORY, INFO_CRDT };

/* ---- commands ---- */

static void add_step(hf__handshake *handshake, hf__buffer *text, int step, const char *const words[])
{
    hf__resp_command(text, words);
    handshake->steps[handshake->sent++] = step;
}

static void add_auth(hf__handshake *handshake, const hf__redis_config *config, hf__buffer *text)
{
    size_t user_len = config->login.user != NULL ? strlen(config->login.user) : 0;

    handshake->password = hf__login_password(&config->login);
    if (handshake->password == NULL) {
        text->failed = true;
        return;
    }
    /* Reserve space for the whole handshake, so that realloc() leaves no copy of the password behind. */
    hf__buffer_reserve(text, FIXED_BYTES + user_len + strlen(handshake->password) + strlen(config->client_name));
    if (config->login.user != NULL)
        add_step(handshake, text, AUTH, HF__WORDS("AUTH", config->login.user, handshake->password));
    else
        add_step(handshake, text, AUTH, HF__WORDS("AUTH", handshake->password));
}

char *hf__handshake_begin(hf__handshake *handshake, const hf__redis_config *config, hf__server_info *info, size_t *len)
{
    hf__buffer text = {.bytes = NULL};
    char       db[16];

    memset(handshake, 0, sizeof *handshake);
    memset(info, 0, sizeof *info);
    handshake->info = info;
    snprintf(db, sizeof db, "%d", config->db);
    if (config->login.password != NULL)
        add_auth(handshake, config, &text);
    if (config->db != 0)
        add_step(handshake, &text, SELECT, HF__WORDS("SELECT", db));
    add_step(handshake, &text, SETNAME, HF__WORDS("CLIENT", "SETNAME", config->client_name));
    add_step(handshake, &text, INFO_SERVER, HF__WORDS("INFO", "server"));
    if (!config->is_sentinel) { /* a Sentinel's clock and role do not matter */
        add_step(handshake, &text, TIME, HF__WORDS("TIME"));
        add_step(handshake, &text, INFO_REPLICATION, HF__WORDS("INFO", "replication"));
        add_step(handshake, &text, INFO_MEMORY, HF__WORDS("INFO", "memory"));
        add_step(handshake, &text, INFO_CRDT, HF__WORDS("INFO", "crdt"));
        info->hides_eviction = true;
    }
    *len = text.len;
    if (!text.failed)
        return text.bytes;
    if (text.bytes != NULL)
        explicit_bzero(text.bytes, text.len);
    hf__buffer_finish(&text);
    hf__handshake_finish(handshake);
    return NULL;
}

void hf__handshake_finish(hf__handshake *handshake)
{
    hf__password_wipe(handshake->password);
    handshake->password = NULL;
}

/* ---- server info ---- */

static int parse_server(hf__server_info *info, const hf__redis_config *config, const redisReply *reply,
                        const char *address, hf_error *err)
{
    char mode[16];
    bool is_sentinel;

    hf__info_text(reply->str, "run_id", info->run_id, sizeof info->run_id);
    hf__info_text(reply->str, "redis_version", info->version, sizeof info->version);
    hf__info_text(reply->str, "valkey_version", info->valkey, sizeof info->valkey);
    info->uptime_s = MIN(MAX(hf__info_number(reply->str, "uptime_in_seconds"), 0), INT32_MAX);
    hf__info_text(reply->str, "redis_mode", mode, sizeof mode);
    if (mode[0] == '\0')
        hf__info_text(reply->str, "server_mode", mode, sizeof mode); /* Valkey */
    is_sentinel = strcmp(mode, "sentinel") == 0;
    info->is_standalone = strcmp(mode, "standalone") == 0;
    if (config->is_sentinel && !is_sentinel && mode[0] != '\0')
        return hf__fail(err, HF_EREFUSED, "%s is not a Sentinel but a Redis server (mode: %s)", address, mode);
    if (!config->is_sentinel && is_sentinel)
        return hf__fail(err, HF_EREFUSED,
                        "%s is a Sentinel, not a Redis server: write redis-sentinel://%s/name-of-the-master", address,
                        address);
    return HF_OK;
}

static int parse_role(hf__server_info *info, const hf__redis_config *config, const redisReply *reply,
                      const char *address, hf_error *err)
{
    char role[32], host[128], port[16];

    hf__info_text(reply->str, "role", role, sizeof role);
    info->replicas = hf__census_of_info(reply->str, 0);
    info->replica = info->replicas.is_replica;
    info->several_masters = strcmp(role, "active-replica") == 0; /* KeyDB */
    if (!info->replica || config->any_role)
        return HF_OK;
    hf__info_text(reply->str, "master_host", host, sizeof host);
    hf__info_text(reply->str, "master_port", port, sizeof port);
    return hf__fail(err, HF_EUNREACHABLE,
                    "the Redis server %s is a replica of %s:%s and takes no locks (READONLY); the URL must lead to its "
                    "master",
                    address, host, port);
}

static void parse_eviction(hf__server_info *info, const char *memory)
{
    info->hides_eviction = hf__info_is(memory, "maxmemory_policy", "") && !hf__info_is(memory, "maxmemory", "0");
    if (hf__info_may_evict(memory))
        hf__info_text(memory, "maxmemory_policy", info->eviction, sizeof info->eviction);
}

static int parse_info(hf__server_info *info, const hf__redis_config *config, int step, const redisReply *reply,
                      const char *address, hf_error *err)
{
    if (step == INFO_SERVER)
        return parse_server(info, config, reply, address, err);
    if (step == INFO_REPLICATION)
        return parse_role(info, config, reply, address, err);
    if (step == INFO_MEMORY)
        parse_eviction(info, reply->str);
    if (step == INFO_CRDT && strstr(reply->str, "\ncrdt_") != NULL) /* Redis Enterprise's Active-Active */
        info->several_masters = true;
    return HF_OK;
}

static void parse_time(const hf__handshake *handshake, const redisReply *reply)
{
    hf__server_info *info = handshake->info;
    int64_t          s, us;

    if (reply->type != REDIS_REPLY_ARRAY || reply->elements != 2 || reply->element[0]->type != REDIS_REPLY_STRING ||
        reply->element[1]->type != REDIS_REPLY_STRING)
        return;
    s = strtoll(reply->element[0]->str, NULL, 10);
    us = strtoll(reply->element[1]->str, NULL, 10);
    if (s < 0 || s > INT64_MAX / HF_US_PER_S / 2 || us < 0 || us >= HF_US_PER_S)
        return;
    info->has_time = true;
    info->offset_us = s * HF_US_PER_S + us - (handshake->sent_us + info->round_trip_us / 2);
}

/* ---- errors ---- */

static bool starts_with(const redisReply *reply, const char *prefix)
{
    return strncasecmp(reply->str, prefix, strlen(prefix)) == 0;
}

/* Whether the error is a temporary state of the server, independent of the command. */
static bool is_transient(const redisReply *reply)
{
    static const char *const prefixes[] = {"LOADING",     "BUSY ",    "MASTERDOWN",
                                           "CLUSTERDOWN", "TRYAGAIN", "ERR max number of clients"};

    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++)
        if (starts_with(reply, prefixes[i]))
            return true;
    return false;
}

static int auth_error(const hf__handshake *handshake, const hf__redis_config *config, const redisReply *reply,
                      const char *address, const char *message, hf_error *err)
{
    const char *flaw = config->login.file != NULL ? hf__password_hint(handshake->password) : NULL;

    if (starts_with(reply, "WRONGPASS") || starts_with(reply, "ERR invalid password"))
        return hf__fail(err, HF_EREFUSED, "the %s %s refuses the %s: %s%s%s", hf__redis_peer_kind(config), address,
                        config->login.user != NULL ? "user or the password" : "password", message,
                        flaw != NULL ? "; " : "", flaw != NULL ? flaw : "");
    if (starts_with(reply, "ERR wrong number of arguments") && config->login.user != NULL)
        return hf__fail(err, HF_EREFUSED, "the %s %s does not support users (Redis before 6): leave the user out",
                        hf__redis_peer_kind(config), address);
    if (starts_with(reply, "ERR AUTH <password> called without") || starts_with(reply, "ERR Client sent AUTH"))
        return hf__fail(err, HF_EREFUSED, "the %s %s has no password set: leave it out of the URL, or set one",
                        hf__redis_peer_kind(config), address);
    hf__fail(err, HF_EREFUSED, "the %s %s refuses AUTH: %s", hf__redis_peer_kind(config), address, message);
    return hf__error_set_temporary(err);
}

/* Makes an error reply printable. Some servers echo a command that they do not know, which must not leak the
 * password. */
static void redact_error(const hf__handshake *handshake, const redisReply *reply, char *message, size_t size)
{
    size_t len = handshake->password != NULL ? strlen(handshake->password) : 0;

    if (len > SECRET_PREFIX)
        len = SECRET_PREFIX;
    if (len >= SECRET_MIN && memmem(reply->str, reply->len, handshake->password, len) != NULL)
        snprintf(message, size, "an error that is not shown, since the password is in it");
    else
        hf__name_show(reply->str, reply->len, message, size);
}

static int password_required(const hf__redis_config *config, const char *address, hf_error *err)
{
    if (config->is_sentinel)
        return hf__fail(err, HF_EREFUSED,
                        "the Sentinel %s wants a password: give it with sentinel-password=, sentinel-password-file=, "
                        "or in $HOLDFAST_SENTINEL_PASSWORD (the URL's password is for the servers)",
                        address);
    return hf__fail(err, HF_EREFUSED,
                    "the Redis server %s wants a password: give it in the URL (redis://user:password@host), by "
                    "password-file=, or in $HOLDFAST_REDIS_PASSWORD",
                    address);
}

static int select_error(const hf__redis_config *config, const redisReply *reply, const char *address,
                        const char *message, hf_error *err)
{
    hf__fail(err, HF_EREFUSED, "the Redis server %s refuses database %d: %s", address, config->db, message);
    if (starts_with(reply, "ERR DB index") || starts_with(reply, "ERR SELECT is not allowed") ||
        starts_with(reply, "ERR unknown command") || starts_with(reply, "NOPERM"))
        return HF_EREFUSED;
    return hf__error_set_temporary(err);
}

static int classify_error(const hf__handshake *handshake, const hf__redis_config *config, int step,
                          const redisReply *reply, const char *address, hf_error *err)
{
    char message[160];

    redact_error(handshake, reply, message, sizeof message);
    if (is_transient(reply))
        return hf__fail(err, HF_EUNREACHABLE, "the Redis server %s is not ready: %s", address, message);
    if (step == AUTH)
        return auth_error(handshake, config, reply, address, message, err);
    if (starts_with(reply, "NOAUTH") || starts_with(reply, "ERR operation not permitted"))
        return password_required(config, address, err);
    if (starts_with(reply, "DENIED"))
        return hf__fail(err, HF_EREFUSED,
                        "the Redis server %s is in protected mode: set a password or bind address there", address);
    if (step == SELECT)
        return select_error(config, reply, address, message, err);
    return HF_OK; /* SETNAME, TIME and INFO are optional */
}

int hf__handshake_on_reply(hf__handshake *handshake, const hf__redis_config *config, const redisReply *reply,
                           const char *address, hf_error *err)
{
    int step = handshake->steps[handshake->received++];

    handshake->info->round_trip_us = hf__now_us() - handshake->sent_us;
    if (reply->type == REDIS_REPLY_ERROR)
        return classify_error(handshake, config, step, reply, address, err);
    if ((step == AUTH || step == SELECT) && (reply->type != REDIS_REPLY_STATUS || strcmp(reply->str, "OK") != 0))
        return hf__fail(err, HF_EREFUSED, "%s does not answer like a Redis server", address);
    if (step == SETNAME)
        handshake->info->has_taken_name = true;
    if (step == TIME)
        parse_time(handshake, reply);
    return reply->type == REDIS_REPLY_STRING ? parse_info(handshake->info, config, step, reply, address, err) : HF_OK;
}

bool hf__handshake_is_done(const hf__handshake *handshake)
{
    return handshake->received == handshake->sent;
}
