/* SPDX-License-Identifier: MIT */
/* Writing and reading tokens. A number is an unsigned LEB128, and a string is its length and its bytes. */
#include "core/values/token.h"

#include <string.h>

#include "base/base64url.h"
#include "base/error.h"
#include "base/sha256.h"

#define PREFIX "hf1-" /* the digit is the version of the format */
#define PREFIX_LEN (sizeof PREFIX - 1)
#define CHECKSUM_LEN 4 /* the first bytes of the fields' SHA-256 */
#define BYTES_MAX 1500 /* the longest name, note and numbers need less than 1,300 */
#define SPACE " \t\r\n"

_Static_assert(PREFIX_LEN + HF_BASE64URL_LEN(BYTES_MAX) < HF_TOKEN_SIZE, "every token fits HF_TOKEN_SIZE");

enum { FAIR = 1, ONCE = 2, COUNTED = 4 };

/* The flags also carry the epoch and the time of the grant. In a token of version 0.1, those bits are 0. */
#define EPOCH_SHIFT 8
#define EPOCH_MASK 0x3ff
#define TIME_SHIFT 18
#define TIME_MASK ((INT64_C(1) << 43) - 1)

_Static_assert(HF_EPOCH_MAX <= EPOCH_MASK, "every epoch fits the flags");

typedef struct fields {
    unsigned char bytes[BYTES_MAX];
    size_t        len, read;
    bool          malformed;
} fields;

static void put(fields *out, const void *bytes, size_t len)
{
    memcpy(out->bytes + out->len, bytes, len);
    out->len += len;
}

static void put_number(fields *out, int64_t number)
{
    uint64_t rest = (uint64_t)number;

    for (; rest >= 0x80; rest >>= 7)
        out->bytes[out->len++] = (unsigned char)(rest | 0x80);
    out->bytes[out->len++] = (unsigned char)rest;
}

static void put_string(fields *out, const char *string)
{
    put_number(out, (int64_t)strlen(string));
    put(out, string, strlen(string));
}

static void put_claim(fields *out, const hf_claim *claim, hf__issue issue)
{
    const hf_once_terms *once = claim->once;

    put(out, &claim->id, sizeof claim->id);
    put(out, &claim->origin, sizeof claim->origin);
    put_string(out, claim->name);
    put_number(out, claim->kind);
    put_number(out, claim->mode);
    put_number(out, claim->limit);
    put_number(out, claim->weight);
    put_number(out, claim->lease_ms);
    put_number(out, claim->cookie);
    put_number(out, claim->fence);
    put_number(out, (claim->fair ? FAIR : 0) | (once != NULL ? ONCE : 0) |
                        (once != NULL && once->counted ? COUNTED : 0) | issue.epoch << EPOCH_SHIFT |
                        (issue.wall_ms & TIME_MASK) << TIME_SHIFT);
    if (once == NULL)
        return;
    put_number(out, once->keep_ms);
    put_number(out, once->tries);
    put(out, once->digest, sizeof once->digest);
    put_string(out, claim->note);
}

void hf__token_format(char text[HF_TOKEN_SIZE], const hf_claim *claim, hf__issue issue, int64_t not_after_us)
{
    fields        out = {.len = 0};
    unsigned char digest[HF_SHA256_SIZE];

    put_claim(&out, claim, issue);
    put_number(&out, not_after_us);
    hf__sha256(out.bytes, out.len, digest);
    put(&out, digest, CHECKSUM_LEN);
    memcpy(text, PREFIX, sizeof PREFIX);
    hf__base64url_encode(text + PREFIX_LEN, out.bytes, out.len);
}

static void get(fields *in, void *bytes, size_t len)
{
    if (len > in->len - in->read) {
        in->malformed = true;
        return;
    }
    memcpy(bytes, in->bytes + in->read, len);
    in->read += len;
}

static int64_t get_number(fields *in)
{
    uint64_t number = 0;

    for (unsigned shift = 0; shift < 64; shift += 7) {
        unsigned char byte = 0;
        get(in, &byte, 1);
        number |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80)
            return (int64_t)number;
    }
    in->malformed = true;
    return 0;
}

/* `string` is zeroed. */
static const char *get_string(fields *in, char *string, size_t size)
{
    uint64_t len = (uint64_t)get_number(in);

    if (len < size)
        get(in, string, (size_t)len);
    if (strlen(string) != len)
        in->malformed = true;
    return string;
}

static void get_claim(fields *in, hf__token *token)
{
    hf_claim *claim = &token->claim;
    int64_t   flags;

    get(in, &claim->id, sizeof claim->id);
    get(in, &claim->origin, sizeof claim->origin);
    claim->name = get_string(in, token->name, sizeof token->name);
    claim->name_len = strlen(claim->name);
    claim->kind = (int)get_number(in);
    claim->mode = (int)get_number(in);
    claim->limit = get_number(in);
    claim->weight = get_number(in);
    claim->lease_ms = get_number(in);
    claim->cookie = get_number(in);
    claim->fence = get_number(in);
    flags = get_number(in);
    token->issue = (hf__issue){flags >> EPOCH_SHIFT & EPOCH_MASK, flags >> TIME_SHIFT & TIME_MASK};
    claim->fair = (flags & FAIR) != 0;
    if ((flags & ONCE) == 0)
        return;
    claim->once = &token->terms;
    token->terms.counted = (flags & COUNTED) != 0;
    token->terms.keep_ms = get_number(in);
    token->terms.tries = get_number(in);
    get(in, token->terms.digest, sizeof token->terms.digest);
    claim->note = get_string(in, token->note, sizeof token->note);
}

/* Returns true if some handle makes claims of this shape. */
static bool is_possible(const hf_claim *claim)
{
    if (claim->lease_ms == 0 || (claim->once != NULL && claim->kind != HF_KIND_MUTEX))
        return false;
    if (claim->kind == HF_KIND_SEMAPHORE)
        return claim->mode == HF_MODE_COUNTED && claim->weight > 0;
    if (claim->limit != 1 || claim->weight != 1)
        return false;
    if (claim->kind == HF_KIND_RW)
        return claim->mode == HF_MODE_EXCLUSIVE || claim->mode == HF_MODE_SHARED;
    return claim->kind == HF_KIND_MUTEX && claim->mode == HF_MODE_EXCLUSIVE;
}

/* Decodes the text after the prefix, and verifies and removes the checksum. */
static bool decode(fields *in, const char *text)
{
    size_t        len = strcspn(text, SPACE);
    unsigned char digest[HF_SHA256_SIZE];

    if (text[len + strspn(text + len, SPACE)] != '\0' || len > HF_BASE64URL_LEN(BYTES_MAX))
        return false;
    if (!hf__base64url_decode(in->bytes, &in->len, text, len) || in->len < CHECKSUM_LEN)
        return false;
    in->len -= CHECKSUM_LEN;
    hf__sha256(in->bytes, in->len, digest);
    return memcmp(digest, in->bytes + in->len, CHECKSUM_LEN) == 0;
}

static bool is_newer(const char *text)
{
    return strncmp(text, "hf", 2) == 0 && text[2] > '1' && text[2] <= '9' && text[3] == '-';
}

int hf__token_parse(hf__token *token, const char *text, hf_error *err)
{
    fields in = {.len = 0};

    *token = (hf__token){.claim = {.note = "", .detached = true}};
    text += strspn(text, SPACE);
    if (is_newer(text))
        return hf__fail(err, HF_EINVALID, "the token is from a newer version of Holdfast; upgrade this one");
    if (strncmp(text, PREFIX, PREFIX_LEN) != 0)
        return hf__fail(err, HF_EINVALID,
                        "this is not a token: a token begins with \"" PREFIX "\" (holdfast lock, hf_detach)");
    if (!decode(&in, text + PREFIX_LEN))
        return hf__fail(err, HF_EINVALID, "the token is damaged or cut short; copy it again, as one word");
    get_claim(&in, token);
    token->not_after_us = get_number(&in);
    if (in.malformed || in.read != in.len || token->issue.epoch > HF_EPOCH_MAX || !is_possible(&token->claim))
        return hf__fail(err, HF_EINVALID, "the token does not describe a lock");
    return HF_OK;
}
