/* SPDX-License-Identifier: MIT */
#include "transaction/plan.h"

#include <string.h>

#include "base/error.h"
#include "base/options.h"
#include "base/time/clock.h"
#include "transaction/dialects/dialects.h"
#include "transaction/values/digests.h"

#define DAY_MS INT64_C(86400000)
#define KEEP_MIN_MS 100
#define KEEP_MAX_MS INT64_C(100000000000000)

/* These two return NULL if there is no mistake. */
static const char *mistake_in_options(const hf_tx_options *options)
{
    if (options->key == NULL && (options->request != NULL || options->keep_ms != 0 || options->every != NULL))
        return "`request`, `keep_ms` and `every` need a key";
    if (options->key != NULL && (options->key[0] == '\0' || strlen(options->key) > HF_KEY_MAX))
        return "a key must have 1 to 2048 bytes";
    if (options->key != NULL && strstr(options->key, HF_RESERVED) != NULL)
        return "the key contains \"" HF_RESERVED "\", which is reserved for Holdfast's own names; choose another";
    if (options->request == NULL && options->request_len > 0)
        return "the request is NULL, but request_len is not 0";
    if (options->keep_ms != 0 && (options->keep_ms < KEEP_MIN_MS || options->keep_ms > KEEP_MAX_MS))
        return "keep_ms must be from 100 to 10^14, or HF_FOREVER";
    if (options->every == NULL && (options->zone != NULL || options->offset_ms != 0 || options->period != NULL))
        return "`zone`, `offset_ms` and `period` need `every`";
    return options->retries < 0 ? "`retries` must not be negative" : NULL;
}

static const char *mistake_in(const hf__plan *plan, const hf_options *lock)
{
    if (plan->work == NULL)
        return "the `work` argument is NULL";
    if (plan->count == 0 && plan->options.key == NULL)
        return "a transaction needs names to lock, a key, or both";
    if (plan->client == NULL && (plan->count > 0 || plan->options.every != NULL))
        return "names and `every` need a client, but it is NULL";
    for (size_t i = 0; i < plan->count; i++)
        if (plan->names == NULL || plan->names[i] == NULL)
            return "a name is NULL";
    if (lock->name_len != 0)
        return "the names of a transaction end with NUL, so name_len must be 0";
    return mistake_in_options(&plan->options);
}

static hf__key_mark mark_of(const hf_tx_options *options)
{
    int64_t      default_ms = options->every != NULL ? DAY_MS : KEEP_MAX_MS;
    hf__key_mark mark = {.key = options->key, .keep_ms = options->keep_ms != 0 ? options->keep_ms : default_ms};

    if (options->request != NULL)
        hf__hex_digest(mark.request, options->request,
                       options->request_len > 0 ? options->request_len : strlen(options->request));
    return mark;
}

int hf__plan_complete(hf__plan *plan, const hf_tx_options *options)
{
    hf_error   *err = &plan->session->err;
    hf_options  lock;
    const char *mistake;

    if (hf__options_copy(&plan->options, sizeof plan->options, options, "the options of hf_transact", err) != HF_OK ||
        hf__options_copy(&lock, sizeof lock, plan->options.lock, "the options of the locks", err) != HF_OK)
        return HF_EINVALID;
    if (plan->options.keep_ms == HF_FOREVER)
        plan->options.keep_ms = KEEP_MAX_MS;
    if ((mistake = mistake_in(plan, &lock)) != NULL)
        return hf__fail(err, HF_EINVALID, "%s", mistake);
    if (hf__names_check(plan->names, plan->count, err) != HF_OK)
        return HF_EINVALID;
    plan->wait->stop = plan->options.stop;
    plan->mark = mark_of(&plan->options);
    plan->begun_ms = hf__wall_us() / HF_US_PER_MS;
    return hf__scope_dialect_of(plan->session, &plan->dialect);
}

/* The mark outlasts its period by a day, even if that period is still to come. */
hf__plan hf__plan_for_period(const hf__plan *plan, const hf_period *period)
{
    hf__plan copy = *plan;
    int64_t  from_ms = plan->begun_ms < period->start_ms ? plan->begun_ms : period->start_ms;
    int64_t  least_ms = period->end_ms - from_ms + DAY_MS;

    copy.mark.key = period->name;
    if (copy.mark.keep_ms < least_ms)
        copy.mark.keep_ms = least_ms;
    return copy;
}

/* The other half of the day allows for wrong clocks. */
bool hf__plan_needs_mark(const hf__plan *plan, const hf_period *period, int64_t done_ms)
{
    int64_t kept_until_ms = done_ms + (period->end_ms - period->start_ms) + DAY_MS / 2;

    return plan->begun_ms < period->end_ms || plan->begun_ms < kept_until_ms;
}
