/* SPDX-License-Identifier: MIT */
/* Formats and parses the names of keys, channels and owners. See layout.h. */
#include "stores/redis/protocol/layout.h"

#include <stdckdint.h>
#include <stdio.h>
#include <string.h>

#include "base/id.h"

#define HALF_DIGITS (HF__DECIMAL_DIGITS / 2)
#define UUID_LEN (HF__UUID_TEXT - 1)

const char hf__digit_pairs[] = "00010203040506070809101112131415161718192021222324"
                               "25262728293031323334353637383940414243444546474849"
                               "50515253545556575859606162636465666768697071727374"
                               "75767778798081828384858687888990919293949596979899";

static bool add_string(hf__buffer *buffer, const char *string)
{
    return hf__buffer_add(buffer, string, strlen(string));
}

/* A version 8 (custom) UUID of RFC 9562. All bits are random except version and variant. */
void hf__layout_uuid(const hf_id *client, char uuid[HF__UUID_TEXT])
{
    hf_id id = *client;

    id.bytes[6] = (unsigned char)((id.bytes[6] & 0x0f) | 0x80);
    id.bytes[8] = (unsigned char)((id.bytes[8] & 0x3f) | 0x80);
    hf__id_uuid(&id, uuid);
}

static uint64_t half_of(const unsigned char *bytes)
{
    uint64_t half = 0;

    for (size_t i = 0; i < sizeof half; i++)
        half = half << 8 | bytes[i];
    return half;
}

/* Writes two digits at a time, because this runs for every command. */
static void digits_of(uint64_t half, char *out)
{
    for (size_t i = HALF_DIGITS; i > 0; i -= 2, half /= 100)
        memcpy(out + i - 2, hf__digit_pairs + half % 100 * 2, 2);
}

void hf__layout_owner(const hf_id *client, const hf_claim *claim, char owner[HF__OWNER_TEXT])
{
    hf__layout_uuid(client, owner);
    hf__layout_owner_end(claim, owner);
}

void hf__layout_owner_end(const hf_claim *claim, char owner[HF__OWNER_TEXT])
{
    owner[UUID_LEN] = ':';
    digits_of(half_of(claim->id.bytes), owner + UUID_LEN + 1);
    digits_of(half_of(claim->id.bytes + 8), owner + UUID_LEN + 1 + HALF_DIGITS);
    owner[HF__OWNER_TEXT - 1] = '\0';
}

/* Returns false unless the input is 20 digits that fit into 64 bits. */
static bool half_parse(unsigned char *bytes, const char *digits)
{
    uint64_t half = 0;

    for (size_t i = 0; i < HALF_DIGITS; i++) {
        unsigned digit = (unsigned)(digits[i] - '0');
        if (digit > 9 || ckd_mul(&half, half, 10) || ckd_add(&half, half, digit))
            return false;
    }
    for (size_t i = sizeof half; i-- > 0; half >>= 8)
        bytes[i] = (unsigned char)half;
    return true;
}

bool hf__layout_digits(hf_id *claim, const char *digits, size_t len)
{
    return len == HF__DECIMAL_DIGITS && half_parse(claim->bytes, digits) &&
           half_parse(claim->bytes + 8, digits + HALF_DIGITS);
}

bool hf__layout_claim(hf_id *claim, const char *owner, size_t len)
{
    if (len < HF__OWNER_TEXT - 1 || owner[14] != '8' || owner[UUID_LEN] != ':')
        return false;
    if (len > HF__OWNER_TEXT - 1 && owner[HF__OWNER_TEXT - 1] != ':')
        return false;
    return hf__layout_digits(claim, owner + UUID_LEN + 1, HF__DECIMAL_DIGITS);
}

/* Indexes the concatenation of prefix and name. */
static char byte_at(const char *prefix, size_t prefix_len, const char *name, size_t at)
{
    return at < prefix_len ? prefix[at] : name[at - prefix_len];
}

bool hf__layout_needs_escape(const char *prefix, size_t prefix_len, const char *name, size_t len)
{
    size_t all = prefix_len + len, marker_len = sizeof HF__ESCAPED_PREFIX - 1, open = 0, close;
    bool   has_marker = all >= marker_len, closes = false;

    for (size_t i = 0; has_marker && i < marker_len; i++)
        has_marker = byte_at(prefix, prefix_len, name, i) == HF__ESCAPED_PREFIX[i];
    for (; open < all && byte_at(prefix, prefix_len, name, open) != '{'; open++)
        closes = closes || byte_at(prefix, prefix_len, name, open) == '}';
    for (close = open; close < all && byte_at(prefix, prefix_len, name, close) != '}';)
        close++;
    if (open == all)
        return has_marker || closes;
    return has_marker || close == all || close == open + 1;
}

static void add_escaped(hf__buffer *buffer, const char *bytes, size_t len)
{
    char code[4];

    for (size_t i = 0; i < len; i++) {
        bool coded = bytes[i] == '{' || bytes[i] == '}' || bytes[i] == '%';
        if (coded)
            snprintf(code, sizeof code, "%%%02X", (unsigned)(unsigned char)bytes[i]);
        hf__buffer_add(buffer, coded ? code : bytes + i, coded ? 3 : 1);
    }
}

bool hf__layout_key(hf__buffer *buffer, const char *prefix, size_t prefix_len, const char *name, size_t len,
                    bool cluster)
{
    if (!cluster || !hf__layout_needs_escape(prefix, prefix_len, name, len))
        return hf__buffer_add(buffer, prefix, prefix_len) && hf__buffer_add(buffer, name, len);
    add_string(buffer, HF__ESCAPED_PREFIX);
    add_escaped(buffer, prefix, prefix_len);
    add_escaped(buffer, name, len);
    return !buffer->failed;
}

bool hf__layout_key_read(hf__buffer *buffer, const char *key, size_t len)
{
    static const char *const codes[] = {"{%7B", "}%7D", "%%25"};
    size_t                   at = sizeof HF__ESCAPED_PREFIX - 1;

    if (len < at || memcmp(key, HF__ESCAPED_PREFIX, at) != 0)
        return false;
    while (at < len) {
        const char *byte = key + at;
        size_t      step = 1;
        for (size_t i = 0; i < 3 && key[at] == '%' && len - at >= 3; i++) {
            if (memcmp(codes[i] + 1, key + at, 3) == 0) {
                byte = codes[i];
                step = 3;
            }
        }
        hf__buffer_add(buffer, byte, 1);
        at += step;
    }
    return !buffer->failed;
}

static bool has_tag(const char *name, size_t len)
{
    return memchr(name, '{', len) != NULL;
}

bool hf__layout_prefix(hf__buffer *buffer, const char *prefix, const char *name, size_t len)
{
    bool tagged = has_tag(name, len);

    return add_string(buffer, prefix) && add_string(buffer, tagged ? ":" : ":{") && hf__buffer_add(buffer, name, len) &&
           (tagged || add_string(buffer, "}"));
}

size_t hf__layout_brackets(const char *name, size_t len)
{
    return has_tag(name, len) ? 0 : 2;
}

bool hf__layout_own_channel(hf__buffer *buffer, const hf_id *client)
{
    char uuid[HF__UUID_TEXT];

    hf__layout_uuid(client, uuid);
    return add_string(buffer, HF__CLIENT_CHANNEL_PREFIX) && hf__buffer_add(buffer, uuid, UUID_LEN);
}

static const char *shared_channel(const hf_claim *claim)
{
    return claim->kind == HF_KIND_RW          ? HF__CHANNEL_RW
           : claim->kind == HF_KIND_SEMAPHORE ? HF__CHANNEL_PERMITS
                                              : HF__CHANNEL_MUTEX;
}

bool hf__layout_waiter_channel(hf__buffer *buffer, const char *key_prefix, bool cluster, const hf_id *client,
                               const hf_claim *claim, bool *needed)
{
    enum hf__listen_on listen_on = hf__redis_cookie_listen_on(hf__redis_cookie_read(claim));
    hf__buffer         name = {.bytes = NULL};
    char               owner[HF__OWNER_TEXT];
    bool               ok;

    *needed = listen_on == HF__LISTEN_SHARED || listen_on == HF__LISTEN_FAIR;
    if (!*needed)
        return true;
    ok = hf__layout_key(&name, key_prefix, strlen(key_prefix), claim->name, claim->name_len, cluster) &&
         hf__layout_prefix(buffer, shared_channel(claim), name.bytes, name.len);
    hf__buffer_finish(&name);
    if (!ok || listen_on != HF__LISTEN_FAIR)
        return ok;
    hf__layout_owner(client, claim, owner);
    return add_string(buffer, ":") && add_string(buffer, owner);
}
