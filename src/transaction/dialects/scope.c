/* SPDX-License-Identifier: MIT */
#include "transaction/dialects/scope.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/error.h"

#define NONE "-"
#define DONE "done:"

void hf__routine_begin(hf__scope *scope, const char *verb_and_name)
{
    scope->sql.len = 0;
    hf__buffer_print(&scope->sql, "%s('%s'", verb_and_name, scope->nonce);
}

static void add_bytes(hf__buffer *sql, const void *bytes, size_t len)
{
    hf__buffer_print(sql, ", '%s", len == 0 ? NONE : "");
    hf__hex_add(sql, bytes, len);
    hf__buffer_print(sql, "'");
}

static void add_stamps(hf__buffer *sql, hf__stamps stamps)
{
    hf__buffer_print(sql, ", '%s", stamps.count == 0 ? NONE : stamps.each[0]);
    for (size_t i = 1; i < stamps.count; i++)
        hf__buffer_print(sql, ",%s", stamps.each[i]);
    hf__buffer_print(sql, "'");
}

void hf__routine_add_opening(hf__scope *scope)
{
    const char *request = scope->mark.request[0] != '\0' ? scope->mark.request : NONE;

    add_stamps(&scope->sql, scope->stamps);
    hf__routine_add_key(scope);
    hf__buffer_print(&scope->sql, ", '%s', %" PRId64 ", %" PRId64, request, scope->mark.keep_ms, scope->wait_ms);
}

void hf__routine_add_key(hf__scope *scope)
{
    add_bytes(&scope->sql, scope->mark.key, scope->mark.key != NULL ? strlen(scope->mark.key) : 0);
}

void hf__routine_add_result(hf__scope *scope)
{
    add_bytes(&scope->sql, scope->result.bytes, scope->mark.key != NULL ? scope->result.len : 0);
}

void hf__routine_add_number(hf__scope *scope, int number)
{
    hf__buffer_print(&scope->sql, ", %d", number);
}

int hf__routine_send(hf__scope *scope, hf__send_fn *send)
{
    if (!hf__buffer_print(&scope->sql, ")"))
        return hf__session_out_of_memory(scope->session);
    return send(scope->session, scope->sql.bytes);
}

static int refuse_answer(hf__scope *scope, const char *answer)
{
    return hf__fail(&scope->session->err, HF_ETRANSACTION,
                    "the database gave the unknown answer \"%.100s\"; check that the guards' schema is unchanged, and "
                    "that no proxy or setting of the connection changes text",
                    answer);
}

int hf__scope_take_state(hf__scope *scope, const char *state)
{
    const char *key = scope->mark.key;
    hf_error   *err = &scope->session->err;

    if (strcmp(state, "run") == 0)
        return HF_OK;
    if (key == NULL)
        return refuse_answer(scope, state);
    if (strcmp(state, "mismatch") == 0)
        return hf__fail(err, HF_MISMATCH, "\"%.200s\" was done for another request; use a new key", key);
    if (strcmp(state, "unfinished") == 0)
        return hf__fail(err, HF_ETRANSACTION,
                        "the work of \"%.200s\" has committed halfway; check its effects, and then delete its row in "
                        "holdfast_done",
                        key);
    if (strncmp(state, DONE, strlen(DONE)) == 0)
        scope->is_done = hf__hex_add_decoded(&scope->result, state + strlen(DONE));
    else
        scope->is_done = strcmp(state, "bare") == 0;
    return scope->is_done ? HF_OK : refuse_answer(scope, state);
}

int hf__scope_take_answer(hf__scope *scope)
{
    const char *answer = hf__tx_reply_first(&scope->session->reply);
    char        prefix[sizeof "hf1::" + HF_ID_HEX];
    size_t      len = (size_t)snprintf(prefix, sizeof prefix, "hf1:%s:", scope->nonce);

    return strncmp(answer, prefix, len) == 0 ? hf__scope_take_state(scope, answer + len) : refuse_answer(scope, answer);
}
