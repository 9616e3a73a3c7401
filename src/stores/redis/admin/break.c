/* SPDX-License-Identifier: MIT */
/* The break operation: calls of break.lua. It refuses to remove a key that is not a lock. */
#include <string.h>

#include "base/error.h"
#include "base/id.h"
#include "base/name.h"
#include "stores/redis/admin/admin.h"
#include "stores/redis/connection/errors.h"

#define SHOWN_NAME 120
#define SHOWN_TYPE 16

/* Writes a claim id as the decimal digits of an owner. */
static void digits_of(const hf_id *id, char digits[HF__DECIMAL_DIGITS + 1])
{
    const hf_id    no_client = {{0}};
    const hf_claim claim = {.id = *id};
    char           owner[HF__OWNER_TEXT];

    hf__layout_owner(&no_client, &claim, owner);
    memcpy(digits, strchr(owner, ':') + 1, HF__DECIMAL_DIGITS + 1);
}

static redisReply *run_script(const hf__admin *admin, const hf_id *id, const char *seen, bool with_last_key,
                              int *status)
{
    const hf_request *request = admin->request;
    char              hex[HF_ID_HEX] = "", digits[HF__DECIMAL_DIGITS + 1] = "";
    hf__buffer        text = {.bytes = NULL};

    if (id != NULL) {
        hf__id_hex(id, hex);
        digits_of(id, digits);
    }
    hf__resp_script(&text, &hf__script_break, HF__ADMIN_KEYS + (with_last_key ? 1U : 0U), 6);
    hf__admin_keys(admin, &text, request->name, request->name_len);
    if (with_last_key && !request->breaking.forgets)
        hf__admin_tombstone_key(admin, &text, request->name, request->name_len, id);
    else if (with_last_key)
        hf__admin_mark_key(admin, &text, request->name, request->name_len);
    hf__resp_text(&text, hex);
    hf__resp_text(&text, digits);
    hf__resp_number(&text, admin->config->fair_wait_ms);
    hf__resp_text(&text, admin->config->layout == HF__LAYOUT_PLAIN ? "any" : "");
    hf__resp_text(&text, admin->config->cluster ? "+" : "");
    hf__resp_text(&text, request->breaking.forgets ? "forget" : seen);
    return hf__admin_call_raw(admin, &hf__script_break, &text, status);
}

static bool is_well_formed(const redisReply *reply)
{
    return reply->type == REDIS_REPLY_ARRAY && reply->elements == 3 && reply->element[0]->type == REDIS_REPLY_INTEGER &&
           reply->element[1]->type == REDIS_REPLY_STRING && reply->element[2]->type == REDIS_REPLY_STRING;
}

static int parse_reply(const hf__admin *admin, const redisReply *reply)
{
    hf_request *request = admin->request;
    char        name[SHOWN_NAME], type[SHOWN_TYPE];

    if (!is_well_formed(reply))
        return hf__reply_unexpected(admin->node->mux, &request->err);
    if (request->breaking.forgets)
        request->verdict.found = reply->element[0]->integer > 0;
    else
        request->verdict.removed = reply->element[0]->integer;
    if (reply->element[1]->len == 0 || request->verdict.removed > 0)
        return HF_OK;
    return hf__fail(&request->err, HF_EREFUSED, "\"%s\" holds no lock but data (a %s); it was not changed",
                    hf__name_show(request->name, request->name_len, name, sizeof name),
                    hf__name_show(reply->element[1]->str, reply->element[1]->len, type, sizeof type));
}

/* Fails if the user can see a mark that it could not remove. */
static int check_no_mark(const hf__admin *admin)
{
    hf_request *request = admin->request;
    hf__buffer  text = {.bytes = NULL};
    char        name[SHOWN_NAME];
    redisReply *reply;
    int         status;

    hf__resp_begin(&text, 2);
    hf__resp_text(&text, "EXISTS");
    hf__admin_mark_key(admin, &text, request->name, request->name_len);
    reply = hf__admin_call_raw(admin, NULL, &text, &status);
    if (reply != NULL && reply->type == REDIS_REPLY_INTEGER && reply->integer > 0)
        status = hf__fail(&request->err, HF_EREFUSED,
                          "the mark of \"%s\" stays: the user may not write the keys " HF__ONCE_MARK ":*",
                          hf__name_show(request->name, request->name_len, name, sizeof name));
    freeReplyObject(reply);
    return status;
}

/* An ACL that was written for locks alone may lack the script's last key. The server then runs nothing. */
static int break_claims(const hf__admin *admin, const hf_id *id)
{
    int         status;
    redisReply *reply = run_script(admin, id, "", id != NULL, &status);
    bool        denied =
        id != NULL && reply != NULL && reply->type == REDIS_REPLY_ERROR && strncmp(reply->str, "NOPERM", 6) == 0;

    if (denied) {
        freeReplyObject(reply);
        reply = run_script(admin, id, "", false, &status);
    }
    if (reply != NULL && is_well_formed(reply) && reply->element[2]->len > 0) { /* the first call has only looked */
        redisReply *first = reply;
        reply = run_script(admin, id, first->element[2]->str, false, &status);
        freeReplyObject(first);
    }
    reply = hf__admin_fail_on_error(admin, reply, &status);
    if (reply != NULL)
        status = parse_reply(admin, reply);
    freeReplyObject(reply);
    return status == HF_OK && denied && admin->request->breaking.forgets ? check_no_mark(admin) : status;
}

int hf__redis_break(const hf__admin *admin)
{
    hf_request *request = admin->request;
    hf_id       id;

    if (request->breaking.claim_hex != NULL && !hf__id_parse(&id, request->breaking.claim_hex))
        return hf__fail(&request->err, HF_EINVALID, "a claim's id is 32 hexadecimal digits, as the list shows it");
    return break_claims(admin, request->breaking.claim_hex != NULL ? &id : NULL);
}
