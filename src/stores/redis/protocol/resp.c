/* SPDX-License-Identifier: MIT */
/* Writes RESP arrays of bulk strings. See resp.h. */
#include "stores/redis/protocol/resp.h"

#include <stdio.h>
#include <string.h>

#include "base/hex.h"
#include "base/id.h"

#define NUMBER_SIZE 24
#define HEADER_SIZE (NUMBER_SIZE + 3)

/* Writes a decimal number at the end of `out` and returns its start. It writes two digits at a time, because a
 * command has about thirty numbers. */
static char *number_text(char out[NUMBER_SIZE], uint64_t number)
{
    char *at = out + NUMBER_SIZE;

    for (; number >= 100; number /= 100) {
        at -= 2;
        memcpy(at, hf__digit_pairs + number % 100 * 2, 2);
    }
    *--at = (char)('0' + number % 10);
    if (number >= 10)
        *--at = (char)('0' + number / 10);
    return at;
}

/* Writes a header such as "$12" CR LF, at most HEADER_SIZE bytes, and returns its end. */
static char *put_head(char *out, char sign, size_t count)
{
    char digits[NUMBER_SIZE];

    *out++ = sign;
    if (count < 10) {
        *out++ = (char)('0' + count);
    } else if (count < 100) {
        memcpy(out, hf__digit_pairs + count * 2, 2);
        out += 2;
    } else {
        for (const char *at = number_text(digits, count); at < digits + NUMBER_SIZE;)
            *out++ = *at++;
    }
    *out++ = '\r';
    *out++ = '\n';
    return out;
}

static char *put(char *out, const void *bytes, size_t len)
{
    memcpy(out, bytes, len);
    return out + len;
}

/* Starts a bulk string. The caller writes `len` bytes and calls string_end(). Returns NULL if out of memory. */
static char *string_begin(hf__buffer *buffer, size_t len)
{
    if (!hf__buffer_has_space(buffer, len + HEADER_SIZE + 2) && !hf__buffer_reserve(buffer, len + HEADER_SIZE + 2))
        return NULL;
    return put_head(buffer->bytes + buffer->len, '$', len);
}

static void string_end(hf__buffer *buffer, char *end)
{
    memcpy(end, "\r\n", 3);
    buffer->len = (size_t)(end + 2 - buffer->bytes);
}

void hf__resp_begin(hf__buffer *buffer, size_t args)
{
    char head[HEADER_SIZE];

    hf__buffer_add(buffer, head, (size_t)(put_head(head, '*', args) - head));
}

void hf__resp_bytes(hf__buffer *buffer, const void *bytes, size_t len)
{
    char *out = string_begin(buffer, len);

    if (out != NULL)
        string_end(buffer, put(out, bytes, len));
}

void hf__resp_text(hf__buffer *buffer, const char *string)
{
    hf__resp_bytes(buffer, string, strlen(string));
}

void hf__resp_number(hf__buffer *buffer, int64_t number)
{
    char     digits[NUMBER_SIZE];
    uint64_t absolute = number < 0 ? 0 - (uint64_t)number : (uint64_t)number;
    char    *at = number_text(digits, absolute);

    if (number < 0)
        *--at = '-';
    hf__resp_bytes(buffer, at, (size_t)(digits + NUMBER_SIZE - at));
}

void hf__resp_command(hf__buffer *buffer, const char *const words[])
{
    size_t count = 0;

    while (words[count] != NULL)
        count++;
    hf__resp_begin(buffer, count);
    for (size_t i = 0; i < count; i++)
        hf__resp_text(buffer, words[i]);
}

size_t hf__resp_short(char out[HF__RESP_SHORT], const char *const words[])
{
    hf__buffer buffer = {.bytes = out, .capacity = HF__RESP_SHORT, .borrowed = true};
    size_t     len;

    hf__resp_command(&buffer, words);
    len = buffer.borrowed && !buffer.failed ? buffer.len : 0;
    hf__buffer_finish(&buffer);
    return len;
}

void hf__resp_prefix(hf__buffer *buffer, const char *prefix, const char *name, size_t len)
{
    hf__resp_prefix_and(buffer, prefix, name, len, NULL, 0);
}

void hf__resp_prefix_and(hf__buffer *buffer, const char *prefix, const char *name, size_t len, const char *end,
                         size_t end_len)
{
    size_t brackets = hf__layout_brackets(name, len), prefix_len = strlen(prefix);
    char  *out = string_begin(buffer, prefix_len + 1 + len + brackets + end_len);

    if (out == NULL)
        return;
    out = put(out, prefix, prefix_len);
    *out++ = ':';
    if (brackets > 0)
        *out++ = '{';
    out = put(out, name, len);
    if (brackets > 0)
        *out++ = '}';
    if (end_len > 0)
        out = put(out, end, end_len);
    string_end(buffer, out);
}

void hf__resp_suffix(hf__buffer *buffer, const char *name, size_t len, const char *suffix)
{
    size_t brackets = hf__layout_brackets(name, len), suffix_len = strlen(suffix);
    char  *out = string_begin(buffer, len + 1 + suffix_len + brackets);

    if (out == NULL)
        return;
    if (brackets > 0)
        *out++ = '{';
    out = put(out, name, len);
    if (brackets > 0)
        *out++ = '}';
    *out++ = ':';
    string_end(buffer, put(out, suffix, suffix_len));
}

void hf__resp_script(hf__buffer *buffer, const hf__script *script, size_t keys, size_t args)
{
    static const char head[] = "$7\r\nEVALSHA\r\n$40\r\n";

    hf__resp_begin(buffer, 3 + keys + args);
    hf__buffer_add(buffer, head, sizeof head - 1);
    hf__buffer_add(buffer, script->sha, 40);
    hf__buffer_add(buffer, "\r\n", 2);
    hf__resp_number(buffer, (int64_t)keys);
}

void hf__resp_eval(hf__buffer *eval, const hf__buffer *buffer, const hf__script *script)
{
    static const char eval_word[] = "$4\r\nEVAL\r\n";
    static const char tail[] = "$7\r\nEVALSHA\r\n$40\r\n0123456789012345678901234567890123456789\r\n";
    const char       *head_end = memchr(buffer->bytes, '\n', buffer->len);
    size_t            head = head_end != NULL ? (size_t)(head_end - buffer->bytes) + 1 : 0;
    size_t            skip = head + sizeof tail - 1;

    if (head == 0 || buffer->len < skip) {
        eval->failed = true;
        return;
    }
    hf__buffer_add(eval, buffer->bytes, head);
    hf__buffer_add(eval, eval_word, sizeof eval_word - 1);
    hf__resp_bytes(eval, script->text, script->len);
    hf__buffer_add(eval, buffer->bytes + skip, buffer->len - skip);
}

void hf__resp_tombstone(hf__buffer *buffer, const char *name, size_t name_len, const hf_id *claim)
{
    char hex[1 + HF_ID_HEX] = ":";

    hf__id_hex(claim, hex + 1);
    hf__resp_prefix_and(buffer, HF__TOMBSTONE, name, name_len, hex, sizeof hex - 1);
}

void hf__resp_reader(hf__buffer *buffer, const char *name, size_t name_len, const char *owner)
{
    char suffix[HF__OWNER_TEXT + sizeof HF__READER_END];

    snprintf(suffix, sizeof suffix, "%s%s", owner, HF__READER_END);
    hf__resp_suffix(buffer, name, name_len, suffix);
}

void hf__resp_mark(hf__buffer *buffer, const char *name, size_t name_len)
{
    hf__resp_prefix_and(buffer, HF__ONCE_MARK, name, name_len, ":", hf__layout_brackets(name, name_len) == 0 ? 1 : 0);
}

void hf__resp_digest(hf__buffer *buffer, const unsigned char digest[HF_DIGEST_SIZE])
{
    char hex[2 * HF_DIGEST_SIZE + 1];

    hf__hex_write(hex, digest, HF_DIGEST_SIZE);
    hf__resp_bytes(buffer, hex, sizeof hex - 1);
}
