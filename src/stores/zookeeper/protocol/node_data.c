/* SPDX-License-Identifier: MIT */
/* See node_data.h. */
#include "stores/zookeeper/protocol/node_data.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/hex.h"
#include "base/time/clock.h"
#include "stores/shared/note.h"

static const char first_line[] = "holdfast 1\n";

/* Writes one line. Escapes control characters and '%' in the value. */
static size_t put_line(char *to, size_t size, const char *key, const char *value)
{
    size_t used = (size_t)snprintf(to, size, "%s=", key);

    for (; *value != '\0' && used + 5 < size; value++) {
        if ((unsigned char)*value < 0x20 || *value == '%')
            used += (size_t)sprintf(to + used, "%%%02X", (unsigned char)*value);
        else
            to[used++] = *value;
    }
    to[used++] = '\n';
    to[used] = '\0';
    return used;
}

size_t hf__zk_node_data_write(const hf_store_env *env, const hf_claim *claim, char text[HF__ZK_NODE_DATA_MAX])
{
    size_t used = (size_t)snprintf(
        text, HF__ZK_NODE_DATA_MAX,
        "%spid=%" PRId64 "\nsince=%" PRId64 "\nlease=%" PRId64 "\nlimit=%" PRId64 "\nweight=%" PRId64 "\n", first_line,
        env->pid, hf__wall_us() / HF_US_PER_MS, claim->lease_ms, claim->limit, claim->weight);

    used += put_line(text + used, HF__ZK_NODE_DATA_MAX - used, "host", env->host);
    used += put_line(text + used, HF__ZK_NODE_DATA_MAX - used, "program", env->program);
    used += put_line(text + used, HF__ZK_NODE_DATA_MAX - used, "note", hf__claim_note(claim, env));
    return used;
}

static void parse_text(char *to, size_t size, const char *from, size_t len)
{
    size_t used = 0;

    for (size_t i = 0; i < len && used + 1 < size; i++) {
        if (from[i] == '%' && i + 2 < len && hf__hex_read(to + used, 1, from + i + 1)) {
            used++;
            i += 2;
        } else if (from[i] != '\0') {
            to[used++] = from[i];
        }
    }
    to[used] = '\0';
}

/* Any client can write node data. Clamping keeps later sums and differences from overflowing. */
static int64_t parse_number(const char *value, size_t len, int64_t max)
{
    char    digits[24];
    int64_t number;

    snprintf(digits, sizeof digits, "%.*s", (int)(len < 20 ? len : 20), value);
    number = strtoll(digits, NULL, 10);
    return number < 0 ? 0 : number > max ? max : number;
}

static void parse_line(hf__zk_node_data *data, const char *key, size_t key_len, const char *value, size_t len)
{
    const struct {
        const char *key;
        int64_t    *field, max;
    } numbers[] = {{"pid", &data->holder.pid, INT64_MAX},
                   {"since", &data->holder.since_ms, INT64_MAX},
                   {"lease", &data->lease_ms, HF_LEASE_MAX_MS},
                   {"limit", &data->limit, HF_LIMIT_MAX},
                   {"weight", &data->weight, HF_LIMIT_MAX}};

    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
        if (strlen(numbers[i].key) == key_len && memcmp(numbers[i].key, key, key_len) == 0)
            *numbers[i].field = parse_number(value, len, numbers[i].max);
    if (key_len == 4 && memcmp(key, "host", 4) == 0)
        parse_text(data->holder.host, sizeof data->holder.host, value, len);
    else if (key_len == 7 && memcmp(key, "program", 7) == 0)
        parse_text(data->holder.program, sizeof data->holder.program, value, len);
    else if (key_len == 4 && memcmp(key, "note", 4) == 0)
        parse_text(data->holder.note, sizeof data->holder.note, value, len);
}

/* An estimate, because renewals write nothing. A node that is older than its lease must have been renewed. */
static int64_t left_ms(const hf__zk_node_data *data)
{
    int64_t age_ms = hf__wall_us() / HF_US_PER_MS - data->holder.since_ms;

    return age_ms > 0 && age_ms < data->lease_ms ? data->lease_ms - age_ms : data->lease_ms;
}

void hf__zk_node_data_read(const char *text, size_t len, hf__zk_node_data *data)
{
    size_t at = sizeof first_line - 1;

    memset(data, 0, sizeof *data);
    if (text == NULL)
        return;
    if (len < at || memcmp(text, first_line, at) != 0) {
        parse_text(data->holder.host, sizeof data->holder.host, text, len);
        return;
    }
    while (at < len) {
        const char *line = text + at, *end = memchr(line, '\n', len - at);
        size_t      line_len = end != NULL ? (size_t)(end - line) : len - at;
        const char *equals = memchr(line, '=', line_len);
        if (equals != NULL)
            parse_line(data, line, (size_t)(equals - line), equals + 1, line_len - (size_t)(equals - line) - 1);
        at += line_len + 1;
    }
    data->holder.left_ms = left_ms(data);
}

int64_t hf__zk_limit_read(const char *text, size_t len)
{
    char    digits[32], *end;
    int64_t limit;

    if (text == NULL || len == 0)
        return 0;
    if (len >= sizeof digits)
        return -1;
    memcpy(digits, text, len);
    digits[len] = '\0';
    limit = strtoll(digits, &end, 10);
    while (*end == ' ' || *end == '\n')
        end++;
    return end == digits + len && end != digits && limit > 0 ? limit : -1;
}
