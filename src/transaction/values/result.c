/* SPDX-License-Identifier: MIT */
#include "transaction/values/result.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "transaction/values/text.h"

#define TAG "\036holdfast:"
#define BYTES_TAG TAG "bytes\n"
#define JSON_TAG TAG "json\n"
#define LOST_TAG TAG "lost\n"
#define TYPED_JSON_TAG LOST_TAG "a later version wrote a UUID, a decimal or a time\n"

typedef struct span {
    const char *bytes;
    size_t      len;
} span;

/* Takes the tag off, if the value begins with it. */
static bool cut(span *value, const char *tag)
{
    size_t len = strlen(tag);

    if (value->len < len || memcmp(value->bytes, tag, len) != 0)
        return false;
    *value = (span){value->bytes + len, value->len - len};
    return true;
}

static bool encode(hf__buffer *stored, const char *tag, const void *bytes, size_t len)
{
    stored->len = 0;
    return hf__buffer_add(stored, tag, strlen(tag)) && (len == 0 || hf__buffer_add(stored, bytes, len));
}

bool hf__tx_result_encode(hf__buffer *stored, const void *bytes, size_t len)
{
    bool needs_tag = len == 0 || cut(&(span){bytes, len}, TAG);

    return encode(stored, needs_tag ? BYTES_TAG : "", bytes, len);
}

bool hf__tx_result_encode_json(hf__buffer *stored, const char *json)
{
    return encode(stored, JSON_TAG, json, strlen(json));
}

static int set_result(hf_outcome *outcome, span value, bool is_json, hf_error *err)
{
    hf__buffer copy = {0};
    bool       is_string = is_json && hf__text_add_unquoted(&copy, value.bytes);

    if (!is_string) {
        copy.len = 0;
        hf__buffer_add(&copy, value.bytes, value.len);
    }
    if (copy.failed) {
        hf__buffer_finish(&copy);
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for the result");
    }
    outcome->is_json = is_json && !is_string;
    outcome->result = copy.bytes;
    outcome->result_len = copy.len;
    return HF_OK;
}

int hf__tx_result_decode(const hf__buffer *stored, hf_outcome *outcome, hf_error *err)
{
    span value = {stored->len > 0 ? stored->bytes : "", stored->len};

    if (cut(&value, JSON_TAG) || cut(&value, TYPED_JSON_TAG))
        return set_result(outcome, value, true, err);
    if (cut(&value, LOST_TAG))
        return hf__fail(err, HF_RESULT_LOST, "the work is done, but its result was not stored: %s", value.bytes);
    if (cut(&value, BYTES_TAG) || !cut(&value, TAG))
        return set_result(outcome, value, false, err);
    return hf__fail(err, HF_RESULT_LOST, "the work is done, but its result has an unknown format; upgrade Holdfast");
}

void hf_outcome_free(hf_outcome *outcome)
{
    if (outcome == NULL)
        return;
    free(outcome->result);
    outcome->ran = outcome->is_json = false;
    outcome->result = NULL;
    outcome->result_len = 0;
}
