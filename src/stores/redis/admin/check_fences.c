/* SPDX-License-Identifier: MIT */
/* Estimates the memory of the fences' keys from one page of SCAN, which is a fair sample of the database. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "stores/redis/admin/check_parts.h"
#include "stores/redis/protocol/layout.h"

#define KEY_OVERHEAD_BYTES 115 /* of a key with a number and a TTL, as measured on Redis 7.0 */
#define NOTABLE_KEYS 2000

static double count_all_keys(const hf__check *check, const char *info)
{
    char field[16], text[64];

    snprintf(field, sizeof field, "db%d", check->admin->config->db);
    const char *number = strchr(hf__info_text(info, field, text, sizeof text), '='); /* "keys=7,expires=..." */
    return number != NULL ? (double)strtoll(number + 1, NULL, 10) : 0;
}

static bool is_fence(const redisReply *key)
{
    return key->type == REDIS_REPLY_STRING &&
           (strncmp(key->str, HF__TOKEN ":", strlen(HF__TOKEN ":")) == 0 ||
            strncmp(key->str, HF__TOKEN_PLAIN ":", strlen(HF__TOKEN_PLAIN ":")) == 0);
}

static const char *advice(const hf__redis_config *config)
{
    if (config->fence_plain_counter)
        return "fence=redisson keeps them forever, so use it only for the names of an RFencedLock";
    if (config->fence_keep_ms < HF__FENCE_KEEP_MS)
        return "a shorter fence-keep in the URL of every client frees them sooner";
    if (config->forgets_fences)
        return "if every client has forget-fences and they still grow, use fence-keep=10m in its place";
    if (config->cluster)
        return "to free them sooner, put fence-keep=10m into the URL of every client";
    return "put forget-fences=yes into the URL of every client";
}

static void report_sample(hf__check *check, const redisReply *sample, double all_keys)
{
    double keys = 0, bytes = 0;

    for (size_t i = 0; i < sample->elements; i++) {
        double weight = is_fence(sample->element[i]) ? all_keys / (double)sample->elements : 0;
        keys += weight;
        bytes += weight * (double)(KEY_OVERHEAD_BYTES + sample->element[i]->len);
    }
    if (keys >= NOTABLE_KEYS)
        hf__report(check->findings, HF_NOTABLE, "fences", "the last fences of about %.0f names take %.1f MB; %s", keys,
                   bytes / 1e6, advice(check->admin->config));
}

void hf__check_fences(hf__check *check, const char *info)
{
    double all_keys = count_all_keys(check, info);
    int    status;

    if (all_keys < NOTABLE_KEYS)
        return;
    redisReply *reply = hf__admin_command(check->admin, HF__WORDS("SCAN", "0", "COUNT", "1000"), &status);
    if (reply != NULL && reply->type == REDIS_REPLY_ARRAY && reply->elements == 2 &&
        reply->element[1]->type == REDIS_REPLY_ARRAY)
        report_sample(check, reply->element[1], all_keys);
    freeReplyObject(reply);
}
