/* SPDX-License-Identifier: MIT */
/* See format.h. Anybody who may write the record may have written the text, so every number is checked. */
#include "stores/kubernetes/record/format.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base64url.h"
#include "base/hex.h"
#include "base/id.h"
#include "stores/shared/json.h"

#define FORMAT 1
#define TICKET_MAX (INT64_MAX / 2)
#define CLAIM_BYTES 330 /* the longest text of a claim without its holder's strings */

/* ---- Strings of any bytes ---------------------------------------------------------------------------------------- */

static bool is_plain(char c)
{
    return c >= ' ' && c <= '~' && c != '%' && c != '"' && c != '\\';
}

static size_t escaped_len(const char *text)
{
    size_t len = 0;

    for (; *text != '\0'; text++)
        len += is_plain(*text) ? 1 : 3;
    return len;
}

static json_t *escape(const char *text)
{
    char escaped[3 * HF_NAME_MAX + 1], *end = escaped;

    for (; *text != '\0'; text++)
        if (is_plain(*text))
            *end++ = *text;
        else
            end += snprintf(end, 4, "%%%02X", (unsigned char)*text);
    return json_stringn(escaped, (size_t)(end - escaped));
}

static bool unescape(char *text, size_t size, const char *escaped)
{
    for (size_t len = 0; len < size; len++) {
        text[len] = *escaped++;
        if (text[len] == '\0')
            return true;
        if (text[len] != '%')
            continue;
        if (!hf__hex_read(text + len, 1, escaped))
            return false;
        escaped += 2;
    }
    return false;
}

/* ---- Writing. A function returns NULL if memory has run out, and json_pack() passes that on. --------------------- */

static json_t *pack_id(const hf_id *id)
{
    char hex[HF_ID_HEX];

    hf__id_hex(id, hex);
    return json_string(hex);
}

static json_t *pack_bytes(const void *bytes, size_t len)
{
    char   *text = malloc(HF_BASE64URL_LEN(len) + 1);
    json_t *string = NULL;

    if (text != NULL) {
        hf__base64url_encode(text, bytes, len);
        string = json_stringn(text, HF_BASE64URL_LEN(len));
    }
    free(text);
    return string;
}

static json_t *pack_term(const hf__term *term)
{
    return json_pack("[III]", (json_int_t)term->expires_us, (json_int_t)term->likely_us, (json_int_t)term->span_ms);
}

static json_t *pack_holder(const hf_holder *holder)
{
    return json_pack("[oooII]", escape(holder->host), escape(holder->program), escape(holder->note),
                     (json_int_t)holder->pid, (json_int_t)holder->since_ms);
}

static json_t *pack_claim(const hf__record_claim *claim)
{
    return json_pack("{so si si si sI sI sI sb sb sb so so}", "id", pack_id(&claim->id), "state", claim->state, "kind",
                     claim->kind, "mode", claim->mode, "limit", (json_int_t)claim->limit, "weight",
                     (json_int_t)claim->weight, "ticket", (json_int_t)claim->ticket, "held", claim->held, "renewed",
                     claim->renewed, "detached", claim->detached, "term", pack_term(&claim->term), "holder",
                     pack_holder(&claim->holder));
}

static json_t *pack_mark(const hf__stored_mark *mark, const hf__term *term)
{
    return json_pack("{so sb sI sI so so so so}", "claim", pack_id(&mark->claim), "done", mark->info.done, "tries",
                     (json_int_t)mark->info.tries, "fence", (json_int_t)mark->info.fence, "term", pack_term(term),
                     "holder", pack_holder(&mark->info.holder), "digest", pack_bytes(mark->digest, HF_DIGEST_SIZE),
                     "result", pack_bytes(mark->result, mark->info.result_len));
}

char *hf__record_format(const hf__record *record)
{
    json_t *root = json_pack("{si so sI s[] s[]}", "format", FORMAT, "name", escape(record->name), "ticket",
                             (json_int_t)record->ticket, "writes", "claims");
    int     failed = root == NULL;
    char   *text;

    for (size_t i = 0; i < HF__RECORD_WRITES && record->writes[i] != 0; i++)
        failed |= json_array_append_new(hf__json_get(root, "writes"), json_integer(record->writes[i]));
    for (size_t i = 0; i < record->count; i++)
        if (record->claims[i].state != HF__CLAIM_FOREIGN)
            failed |= json_array_append_new(hf__json_get(root, "claims"), pack_claim(&record->claims[i]));
    if (record->has_mark)
        failed |= json_object_set_new(root, "mark", pack_mark(&record->mark, &record->mark_term));
    text = failed ? NULL : json_dumps(root, JSON_COMPACT);
    json_decref(root);
    return text;
}

size_t hf__record_claims_bytes(const hf__record *record)
{
    size_t bytes = 0;

    for (size_t i = 0; i < record->count; i++) {
        const hf_holder *holder = &record->claims[i].holder;
        bytes += CLAIM_BYTES + escaped_len(holder->host) + escaped_len(holder->program) + escaped_len(holder->note);
    }
    return bytes;
}

/* ---- Reading ----------------------------------------------------------------------------------------------------- */

static bool unpack_term(hf__term *term, json_t *json)
{
    json_int_t expires_us, likely_us, span_ms;

    if (json_unpack(json, "[III]", &expires_us, &likely_us, &span_ms) != 0)
        return false;
    *term = (hf__term){.expires_us = expires_us, .likely_us = likely_us, .span_ms = span_ms};
    return expires_us >= 0 && likely_us >= 0 && span_ms >= 0;
}

static bool unpack_holder(hf_holder *holder, json_t *json)
{
    const char *host, *program, *note;
    json_int_t  pid, since_ms;

    if (json_unpack(json, "[sssII]", &host, &program, &note, &pid, &since_ms) != 0)
        return false;
    *holder = (hf_holder){.pid = pid, .since_ms = since_ms};
    return since_ms >= 0 && unescape(holder->host, sizeof holder->host, host) &&
           unescape(holder->program, sizeof holder->program, program) &&
           unescape(holder->note, sizeof holder->note, note);
}

static bool is_possible(const hf__record_claim *claim)
{
    return claim->state >= HF__CLAIM_LIVE && claim->state < HF__CLAIM_FOREIGN && claim->kind >= HF_KIND_MUTEX &&
           claim->kind <= HF_KIND_SEMAPHORE && claim->mode >= HF_MODE_EXCLUSIVE && claim->mode <= HF_MODE_COUNTED &&
           claim->limit >= 0 && claim->limit <= HF_LIMIT_MAX && claim->weight >= 1 && claim->weight <= HF_LIMIT_MAX &&
           claim->ticket > 0 && claim->ticket <= TICKET_MAX;
}

static int unpack_claim(hf__record *record, json_t *json)
{
    hf__record_claim claim = {.state = 0};
    const char      *id;
    json_int_t       limit, weight, ticket;
    int              held, renewed, detached;
    json_t          *term, *holder;

    if (json_unpack(json, "{ss si si si sI sI sI sb sb sb so so}", "id", &id, "state", &claim.state, "kind",
                    &claim.kind, "mode", &claim.mode, "limit", &limit, "weight", &weight, "ticket", &ticket, "held",
                    &held, "renewed", &renewed, "detached", &detached, "term", &term, "holder", &holder) != 0)
        return HF_EREFUSED;
    claim.limit = limit;
    claim.weight = weight;
    claim.ticket = ticket;
    claim.held = held;
    claim.renewed = renewed;
    claim.detached = detached;
    if (!hf__id_parse(&claim.id, id) || !is_possible(&claim) || !unpack_term(&claim.term, term) ||
        !unpack_holder(&claim.holder, holder))
        return HF_EREFUSED;
    return hf__record_append(record, &claim) ? HF_OK : HF_EEXHAUSTED;
}

static int unpack_result(hf__stored_mark *mark, const char *text)
{
    size_t         len = strlen(text);
    unsigned char *bytes;

    if (len > HF_BASE64URL_LEN(HF_RESULT_MAX))
        return HF_EREFUSED;
    if ((mark->result = bytes = malloc(len + 1)) == NULL)
        return HF_EEXHAUSTED;
    return hf__base64url_decode(bytes, &mark->info.result_len, text, len) ? HF_OK : HF_EREFUSED;
}

static int unpack_mark(hf__record *record, json_t *json)
{
    hf__stored_mark *mark = &record->mark;
    const char      *claim, *digest, *result;
    json_int_t       tries, fence;
    int              done;
    json_t          *term, *holder;
    size_t           len;

    if (json_unpack(json, "{ss sb sI sI so so ss ss}", "claim", &claim, "done", &done, "tries", &tries, "fence", &fence,
                    "term", &term, "holder", &holder, "digest", &digest, "result", &result) != 0)
        return HF_EREFUSED;
    mark->info = (hf_mark){.done = done, .tries = tries, .fence = fence};
    record->has_mark = true;
    if (tries < 0 || fence < 0 || fence > TICKET_MAX || !hf__id_parse(&mark->claim, claim) ||
        !unpack_term(&record->mark_term, term) || !unpack_holder(&mark->info.holder, holder) ||
        strlen(digest) != HF_BASE64URL_LEN(HF_DIGEST_SIZE) ||
        !hf__base64url_decode(mark->digest, &len, digest, strlen(digest)))
        return HF_EREFUSED;
    return unpack_result(mark, result);
}

static int unpack_record(hf__record *record, json_t *root)
{
    const char *name;
    json_int_t  format, ticket;
    json_t     *writes, *claims, *mark = NULL;
    int         status = HF_OK;

    if (json_unpack(root, "{sI ss sI so so s?o}", "format", &format, "name", &name, "ticket", &ticket, "writes",
                    &writes, "claims", &claims, "mark", &mark) != 0 ||
        format != FORMAT || ticket < 0 || ticket > TICKET_MAX || !json_is_array(claims) ||
        !unescape(record->name, sizeof record->name, name))
        return HF_EREFUSED;
    record->ticket = ticket;
    for (size_t i = 0; i < HF__RECORD_WRITES; i++)
        record->writes[i] = json_integer_value(json_array_get(writes, i));
    for (size_t i = 0; i < json_array_size(claims) && status == HF_OK; i++)
        status = unpack_claim(record, json_array_get(claims, i));
    return status == HF_OK && mark != NULL ? unpack_mark(record, mark) : status;
}

int hf__record_parse(hf__record *record, const char *text)
{
    json_error_t error;
    json_t      *root = json_loads(text, 0, &error);
    int          status;

    if (root == NULL)
        return json_error_code(&error) == json_error_out_of_memory ? HF_EEXHAUSTED : HF_EREFUSED;
    status = unpack_record(record, root);
    json_decref(root);
    return status;
}
