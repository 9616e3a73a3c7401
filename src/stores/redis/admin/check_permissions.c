/* SPDX-License-Identifier: MIT */
/* Uses check.lua to test the user's permissions, and whether the server accepts writes. */
#include <stdio.h>
#include <string.h>

#include "base/name.h"
#include "stores/redis/admin/check_parts.h"

#define SAMPLE "holdfast doctor" /* permissions are tested on this lock's keys, without writing them */
#define NO_TIME "TIME: "

/* The fields of the script's reply. */
enum { TRIAL, PUBLISH_ERROR, MISSING, OPTIONAL, DENIED, PARTS };

static void add_text(hf__buffer *text, const char *a, const char *b, const char *c)
{
    hf__buffer joined = {.bytes = NULL};

    hf__buffer_add(&joined, a, strlen(a));
    hf__buffer_add(&joined, b, strlen(b));
    hf__buffer_add(&joined, c, strlen(c));
    if (joined.failed)
        text->failed = true;
    else
        hf__resp_bytes(text, joined.bytes, joined.len);
    hf__buffer_finish(&joined);
}

static void add_channel(const hf__admin *admin, hf__buffer *text, bool sharded, const char *word)
{
    char       flagged[48];
    hf__buffer name = {.bytes = NULL};

    snprintf(flagged, sizeof flagged, "%s%s", sharded ? "+" : "", word);
    hf__buffer_add(&name, admin->config->prefix, strlen(admin->config->prefix));
    if (hf__buffer_add(&name, SAMPLE, strlen(SAMPLE)))
        hf__resp_prefix(text, flagged, name.bytes, name.len);
    else
        text->failed = true;
    hf__buffer_finish(&name);
}

static redisReply *run_script(const hf__admin *admin, int *status)
{
    static const char *const channels[] = {HF__CHANNEL_MUTEX, HF__CHANNEL_RW, HF__CHANNEL_PERMITS};
    hf__buffer               text = {.bytes = NULL};
    char                     uuid[HF__UUID_TEXT];

    hf__layout_uuid(&admin->env->client, uuid);
    hf__resp_script(&text, &hf__script_check, 1, 2 + HF__ADMIN_KEYS + 2 + 3);
    add_text(&text, HF__CLIENT_PREFIX, uuid, admin->trial != NULL ? admin->trial : ":check");
    add_text(&text, HF__CLIENT_CHANNEL_PREFIX, uuid, "");
    hf__resp_number(&text, HF__ADMIN_KEYS + 2);
    hf__admin_keys(admin, &text, SAMPLE, strlen(SAMPLE));
    hf__admin_mark_key(admin, &text, SAMPLE, strlen(SAMPLE));
    add_text(&text, HF__CLIENT_PREFIX, uuid, "");
    for (int i = 0; i < 3; i++)
        add_channel(admin, &text, admin->config->cluster, channels[i]);
    return hf__admin_call_raw(admin, &hf__script_check, &text, status);
}

/* Writes "SET, GET", truncated to fit. */
static const char *join(const redisReply *list, char *text, size_t size)
{
    size_t used = 0;

    text[0] = '\0';
    for (size_t i = 0; i < list->elements && used < size; i++) {
        if (list->element[i]->type == REDIS_REPLY_STRING)
            used += (size_t)snprintf(text + used, size - used, "%s%s", used > 0 ? ", " : "", list->element[i]->str);
    }
    if (used >= size)
        memcpy(text + size - 4, "...", 4);
    return text;
}

static void report_trial(hf__check *check, const redisReply *trial)
{
    redisReply error = {.type = REDIS_REPLY_ERROR, .str = trial->str, .len = trial->len};
    char       text[120];

    if (trial->len == 0)
        hf__report(check->findings, HF_FINE, "trial write", "the server takes writes");
    else if (strncmp(trial->str, NO_TIME, strlen(NO_TIME)) == 0)
        hf__report(
            check->findings, HF_DANGER, "trial write",
            "scripts may not call TIME, so no lock can be acquired; allow it, or use another store (it says: %s)",
            hf__name_show(trial->str + strlen(NO_TIME), trial->len - strlen(NO_TIME), text, sizeof text));
    else
        hf__admin_report_refusal(check->admin, check->findings, HF_DANGER, "trial write", &error);
}

static void report_permissions(hf__check *check, const redisReply *parts)
{
    const redisReply *missing = parts->element[MISSING], *optional = parts->element[OPTIONAL];
    const redisReply *denied = parts->element[DENIED];
    char              text[160];

    if (missing->elements > 0)
        hf__report(check->findings, HF_DANGER, "rights",
                   "this user may not use %s: kinds of locks that need it are refused; allow it with ACL SETUSER",
                   join(missing, text, sizeof text));
    if (denied->elements > 0)
        hf__report(check->findings, HF_NOTABLE, "keys",
                   "for an arbitrary lock name this user may not use %s; each name in use needs all of these",
                   join(denied, text, sizeof text));
    if (optional->elements > 0)
        hf__report(
            check->findings, HF_NOTABLE, "comfort",
            "this user may not use %s: without SUBSCRIBE waiters poll, without PUBLISH they are not "
            "woken, without SCAN and PUBSUB the list is incomplete, without INFO a writable replica grants locks",
            join(optional, text, sizeof text));
    if (missing->elements + denied->elements + optional->elements == 0)
        hf__report(check->findings, HF_FINE, "rights", "this user may do all that locks need");
}

static bool is_valid_reply(const redisReply *reply)
{
    if (reply->type != REDIS_REPLY_ARRAY || reply->elements < MISSING ||
        reply->element[TRIAL]->type != REDIS_REPLY_STRING || reply->element[PUBLISH_ERROR]->type != REDIS_REPLY_STRING)
        return false;
    for (size_t i = MISSING; i < reply->elements; i++) {
        if (reply->element[i]->type != REDIS_REPLY_ARRAY)
            return false;
    }
    return reply->elements == MISSING || reply->elements == PARTS;
}

int hf__check_permissions(hf__check *check)
{
    int         status;
    redisReply *reply = run_script(check->admin, &status);

    if (reply == NULL)
        return status;
    if (!is_valid_reply(reply)) {
        hf__admin_report_refusal(check->admin, check->findings, HF_DANGER, "scripts", reply);
    } else {
        report_trial(check, reply->element[TRIAL]);
        hf__name_show(reply->element[PUBLISH_ERROR]->str, reply->element[PUBLISH_ERROR]->len, check->publish_error,
                      sizeof check->publish_error);
        if (reply->elements == PARTS)
            report_permissions(check, reply);
        else
            hf__report(check->findings, HF_NOTABLE, "rights",
                       "a server before 7.0 cannot say which commands are allowed");
    }
    freeReplyObject(reply);
    return HF_OK;
}
