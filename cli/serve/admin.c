/* SPDX-License-Identifier: MIT */
/* See admin.h. */
#include "serve/admin.h"

#include <stdlib.h>

#include "serve/changes.h"

struct admin_call {
    struct call call; /* first, so that a call is its admin_call */
    int64_t     id;
    json_t     *request; /* owns the two strings */
    const char *name, *claim;

    hf_entry *holders;
    size_t    holder_count;
    int64_t   waiters;
    bool      lacks_memory;

    int64_t removed;
    size_t  checks; /* of the agent's own grants, which are still in progress */
};

static void end_call(struct admin_call *admin)
{
    struct agent *agent = admin->call.agent;

    agent->admin_calls--;
    json_decref(admin->request);
    free(admin->holders);
    free(admin);
}

static void start_call(struct call call, const struct serve_request *request)
{
    struct admin_call *admin = malloc(sizeof(*admin));

    if (admin != NULL) {
        *admin = (struct admin_call){.call = call,
                                     .id = request->id,
                                     .request = json_incref(request->json),
                                     .name = json_string_value(json_array_get(request->names, 0)),
                                     .claim = request->claim};
        call.agent->admin_calls++;
        if (call_start(&admin->call))
            return;
        end_call(admin);
    }
    output_reply(&call.agent->output, request->id, agent_exhausted.status, &agent_exhausted);
}

/* ---- holders ---- */

static bool add_entry(const hf_entry *entry, void *arg)
{
    struct admin_call *admin = arg;

    if (!entry->held) {
        admin->waiters++;
        return true;
    }
    hf_entry *holders = realloc(admin->holders, (admin->holder_count + 1) * sizeof(*holders));
    admin->lacks_memory = holders == NULL;
    if (holders == NULL)
        return false;
    holders[admin->holder_count++] = *entry;
    admin->holders = holders;
    return true;
}

static int list(struct call *call, hf_error *err)
{
    struct admin_call *admin = (struct admin_call *)call;
    int                status = hf_list(call->agent->client, admin->name, add_entry, admin, err);

    return admin->lacks_memory ? agent_fail_exhausted(err) : status;
}

static void describe_holder(struct output *output, const hf_entry *entry)
{
    static const char *const modes[] = {
        [0] = "", [HF_MODE_EXCLUSIVE] = "exclusive", [HF_MODE_SHARED] = "shared", [HF_MODE_COUNTED] = "counted"};

    output_plain(output, "{\"mode\":", modes[(unsigned)entry->mode <= HF_MODE_COUNTED ? entry->mode : 0]);
    output_text(output, ",\"host\":", entry->holder.host);
    output_text(output, ",\"program\":", entry->holder.program);
    output_number(output, ",\"pid\":", entry->holder.pid);
    output_text(output, ",\"note\":", entry->holder.note);
    output_number(output, ",\"since\":", entry->holder.since_ms);
    output_number(output, ",\"left\":", entry->holder.left_ms);
    output_number(output, ",\"weight\":", entry->weight);
    output_number(output, ",\"fence\":\"", entry->fence);
    output_text(output, "\",\"claim\":", entry->claim);
    output_json(output, "}");
}

static void on_listed(struct call *call, int status, const hf_error *err)
{
    struct admin_call *admin = (struct admin_call *)call;
    struct output     *output = &call->agent->output;

    output_begin(output, admin->id, status, err);
    if (status == HF_OK) {
        output_json(output, ",\"holders\":[");
        for (size_t i = 0; i < admin->holder_count; i++) {
            output_json(output, i > 0 ? "," : "");
            describe_holder(output, &admin->holders[i]);
        }
        output_number(output, "],\"waiters\":", admin->waiters);
    }
    output_end(output);
    end_call(admin);
}

void admin_holders(struct agent *agent, const struct serve_request *request)
{
    start_call((struct call){.agent = agent, .run = list, .done = on_listed}, request);
}

/* ---- break ---- */

static int break_name(struct call *call, hf_error *err)
{
    struct admin_call *admin = (struct admin_call *)call;

    return hf_break(call->agent->client, admin->name, admin->claim, &admin->removed, err);
}

static void on_checked(void *arg)
{
    struct admin_call *admin = arg;
    struct output     *output = &admin->call.agent->output;

    if (--admin->checks > 0)
        return;
    output_begin(output, admin->id, HF_OK, NULL);
    output_number(output, ",\"removed\":", admin->removed);
    output_end(output);
    end_call(admin);
}

/* The library would notice the loss of the agent's own grants only at their next renewal. */
static void on_broken(struct call *call, int status, const hf_error *err)
{
    struct admin_call *admin = (struct admin_call *)call;

    if (status != HF_OK) {
        output_reply(&call->agent->output, admin->id, status, err);
        end_call(admin);
        return;
    }
    admin->checks = 1;
    for (struct claim *claim = call->agent->claims; claim != NULL; claim = claim->hh.next)
        if (claim->state == HELD && handle_has_name(&claim->handle, admin->name))
            admin->checks += changes_check(claim, on_checked, admin);
    on_checked(admin);
}

void admin_break(struct agent *agent, const struct serve_request *request)
{
    start_call((struct call){.agent = agent, .run = break_name, .done = on_broken}, request);
}
