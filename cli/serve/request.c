/* SPDX-License-Identifier: MIT */
/* A member that the table lacks is refused, because an ignored option could admit a second holder. */
#include "serve/request.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/hex.h"
#include "serve/input.h"

#define NUMBER_MAX 0x1p53
#define SHA256_DIGITS 64
#define OF(op) (1u << (op))
#define ACQUIRES (OF(OP_MUTEX) | OF(OP_READER) | OF(OP_WRITER) | OF(OP_SEMAPHORE) | OF(OP_ONCE))
#define OF_CLAIMS (OF(OP_RELEASE) | OF(OP_CAUSE) | OF(OP_KEEP) | OF(OP_EXTEND) | OF(OP_DOWNGRADE))
#define OF_ONE_NAME (OF(OP_HOLDERS) | OF(OP_BREAK))
#define AT(field) offsetof(struct serve_request, field)

enum type { COUNT, TIME, OFFSET, FLAG, TEXT, HEX, DIGEST, NAMES };

static const char *const op_names[OPS] = {"hello", "ping",   "stats",     "release",   "cause",
                                          "keep",  "extend", "downgrade", "holders",   "break",
                                          "mutex", "reader", "writer",    "semaphore", "once"};

static const char *const expected[] = {
    [COUNT] = "a whole number from 1 to 2^53",
    [TIME] = "a number of milliseconds from 0 to 2^53",
    [OFFSET] = "a number of milliseconds",
    [FLAG] = "true or false",
    [TEXT] = "a string that is not empty and has no NUL",
    [HEX] = "a string of bytes in lower-case hexadecimal",
    [DIGEST] = "64 digits in lower-case hexadecimal",
    [NAMES] = "1 to 1000 strings that are not empty and have no NUL",
};

static const struct member {
    const char *name;
    enum type   type;
    unsigned    ops;
    size_t      offset;
    bool        required;
} members[] = {
    {"id", COUNT, ~0u, AT(id), true},
    {"names", NAMES, ACQUIRES | OF_ONE_NAME, AT(names), true},
    {"of", COUNT, OF_CLAIMS, AT(of), true},
    {"result", HEX, OF(OP_RELEASE), AT(result)},
    {"claim", TEXT, OF(OP_BREAK), AT(claim)},
    {"wait", TIME, ACQUIRES | OF(OP_RELEASE), AT(wait_ms)},
    {"fair", FLAG, ACQUIRES, AT(lock.fair)},
    {"lease", TIME, ACQUIRES, AT(lock.lease_ms)},
    {"lease", TIME, OF(OP_EXTEND), AT(lock.lease_ms), true},
    {"maxHold", TIME, ACQUIRES, AT(lock.max_hold_ms)},
    {"minHold", TIME, ACQUIRES, AT(lock.min_hold_ms)},
    {"note", TEXT, ACQUIRES, AT(lock.note)},
    {"derived", COUNT, OF(OP_MUTEX), AT(lock.derived)},
    {"limit", COUNT, OF(OP_SEMAPHORE), AT(limit), true},
    {"weight", COUNT, OF(OP_SEMAPHORE), AT(lock.weight)},
    {"keep", TIME, OF(OP_ONCE), AT(once.keep_ms)},
    {"tries", COUNT, OF(OP_ONCE), AT(once.tries)},
    {"request", HEX, OF(OP_ONCE), AT(bound)},
    {"request_sha256", DIGEST, OF(OP_ONCE), AT(digest)},
    {"every", TEXT, OF(OP_ONCE), AT(once.every)},
    {"zone", TEXT, OF(OP_ONCE), AT(once.zone)},
    {"offset", OFFSET, OF(OP_ONCE), AT(once.offset_ms)},
    {"period", TEXT, OF(OP_ONCE), AT(once.period)},
    {"age", TIME, OF(OP_ONCE), AT(age_ms)},
    {"version", COUNT, OF(OP_HELLO), AT(version), true},
    {"pid", COUNT, OF(OP_HELLO), AT(pid)},
    {"url", TEXT, OF(OP_HELLO), AT(url)},
    {"watchdog", TIME, OF(OP_HELLO), AT(client.watchdog_ms)},
    {NULL},
};

__attribute__((format(printf, 2, 3))) static int refuse(hf_error *err, const char *format, ...)
{
    va_list arguments;

    *err = (hf_error){.status = HF_EINVALID};
    va_start(arguments, format);
    vsnprintf(err->text, sizeof(err->text), format, arguments);
    va_end(arguments);
    hf_redact(err->text, sizeof(err->text));
    return err->status;
}

/* Rounds up, because 0 stands for the default. */
static bool read_number(const json_t *value, double min, int64_t *number)
{
    double exact = json_number_value(value);

    if (!json_is_number(value) || exact < min || exact > NUMBER_MAX)
        return false;
    *number = (int64_t)exact;
    *number += (double)*number < exact;
    return true;
}

static bool is_text(const json_t *value)
{
    return json_string_length(value) > 0 && strlen(json_string_value(value)) == json_string_length(value);
}

static bool are_names(const json_t *value)
{
    for (size_t i = 0; i < json_array_size(value); i++)
        if (!is_text(json_array_get(value, i)))
            return false;
    return json_array_size(value) > 0 && json_array_size(value) <= NAMES_MAX;
}

static bool read_hex(const json_t *value, struct bytes *bytes)
{
    const char *digits = json_string_value(value);
    size_t      count = json_string_length(value);

    if (digits == NULL || count % 2 != 0 || strspn(digits, HF_HEX_LOWER) != count)
        return false;
    *bytes = (struct bytes){calloc(1, count / 2 + 1), count / 2};
    return bytes->data != NULL && hf__hex_read(bytes->data, bytes->length, digits);
}

static bool read_value(const json_t *value, enum type type, void *field)
{
    switch (type) {
    case COUNT:
        return json_is_integer(value) && read_number(value, 1, field);
    case TIME:
        return read_number(value, 0, field);
    case OFFSET:
        return read_number(value, -NUMBER_MAX, field);
    case FLAG:
        *(bool *)field = json_is_true(value);
        return json_is_boolean(value);
    case TEXT:
        *(const char **)field = json_string_value(value);
        return is_text(value);
    case HEX:
        return read_hex(value, field);
    case DIGEST:
        return json_string_length(value) == SHA256_DIGITS && read_hex(value, field);
    default:
        *(const json_t **)field = value;
        return are_names(value);
    }
}

static int read_member(struct serve_request *request, const char *name, const json_t *value, hf_error *err)
{
    for (const struct member *each = members; each->name != NULL; each++) {
        if ((each->ops & OF(request->op)) == 0 || strcmp(each->name, name) != 0)
            continue;
        if (!read_value(value, each->type, (char *)request + each->offset))
            return refuse(err, "'%s' must be %s", name, expected[each->type]);
        return HF_OK;
    }
    return refuse(err, "%s has no option '%.100s'", op_names[request->op], name);
}

static int read_members(struct serve_request *request, hf_error *err)
{
    const char *name;
    json_t     *value;

    request->wait_ms = request->op == OP_RELEASE ? HF_NOWAIT : HF_FOREVER;
    json_object_foreach(request->json, name, value)
    {
        if (strcmp(name, "op") != 0 && read_member(request, name, value, err) != HF_OK)
            return err->status;
    }
    for (const struct member *each = members; each->name != NULL; each++)
        if (each->required && (each->ops & OF(request->op)) != 0 && json_object_get(request->json, each->name) == NULL)
            return refuse(err, "%s needs '%s'", op_names[request->op], each->name);
    if ((OF(request->op) & OF_ONE_NAME) != 0 && json_array_size(request->names) > 1)
        return refuse(err, "%s takes one name", op_names[request->op]);
    if (request->result.length > HF_RESULT_MAX)
        return refuse(err, "a result has at most %d bytes", HF_RESULT_MAX);
    request->once.request = request->bound.data;
    request->once.request_len = request->bound.length;
    request->once.request_sha256 = request->digest.data;
    return HF_OK;
}

static int read_object(struct serve_request *request, hf_error *err)
{
    const json_t *op = json_object_get(request->json, "op");
    json_int_t    version = json_integer_value(json_object_get(request->json, "version"));

    read_value(json_object_get(request->json, "id"), COUNT, &request->id);
    if (version > PROTOCOL_VERSION) {
        refuse(err, "this agent speaks version %d of the protocol; install a newer holdfast", PROTOCOL_VERSION);
        return err->status = HF_EUNSUPPORTED;
    }
    for (request->op = 0; is_text(op) && request->op < OPS; request->op++)
        if (strcmp(json_string_value(op), op_names[request->op]) == 0)
            return read_members(request, err);
    return refuse(err, "'op' must be one of: hello, ping, release, cause, keep, extend, downgrade, holders, break, "
                       "mutex, reader, writer, semaphore, once");
}

/* The caller of a line that cannot be parsed would otherwise wait for ever. */
static int64_t leading_id(const char *line, size_t length)
{
    char    start[32] = "", comma = '\0';
    int64_t id = 0;

    memcpy(start, line, MIN(length, sizeof(start) - 1));
    /* NOLINTNEXTLINE(cert-err34-c): 16 digits cannot overflow */
    sscanf(start, " { \"id\" : %16" SCNd64 " %c", &id, &comma);
    return id > 0 && comma == ',' ? id : 0;
}

/* jansson's own message quotes the line, which may have a password. */
int serve_request_parse(struct serve_request *request, const char *line, size_t length, hf_error *err)
{
    json_error_t error;

    *request =
        (struct serve_request){.client = HF_CLIENT_OPTIONS_INIT, .lock = HF_OPTIONS_INIT, .once = HF_ONCE_OPTIONS_INIT};
    if (length <= INPUT_LINE_MAX)
        request->json = json_loadb(line, length, JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, &error);
    if (request->json != NULL)
        return read_object(request, err);
    request->id = leading_id(line, length);
    if (length > INPUT_LINE_MAX)
        return refuse(err, "a line to the agent has at most %d bytes", INPUT_LINE_MAX);
    if (json_error_code(&error) == json_error_stack_overflow)
        return refuse(err, "the line is nested too deeply");
    return refuse(err, "the line has invalid JSON or Unicode, a huge number or a repeated key at byte %d",
                  error.position);
}

void serve_request_free(struct serve_request *request)
{
    json_decref(request->json);
    free(request->bound.data);
    free(request->digest.data);
    free(request->result.data);
}
