/* SPDX-License-Identifier: MIT */
/*
 * Arbitrary bytes as a Lease object, and as the record in its annotation. What is accepted must pass through the rules,
 * and a record must be accepted again after it was written back.
 */
#include "base/time/clock.h"
#include "faults/fuzz/fuzz.h"
#include "stores/kubernetes/lease/object.h"
#include "stores/kubernetes/record/format.h"
#include "stores/kubernetes/record/rules.h"

#define NOW_US (INT64_C(1800000000) * HF_US_PER_S)

static const hf__moment moment = {HF_US_PER_S, NOW_US, NOW_US + HF_US_PER_S, NOW_US, 0};

static void attempt(hf__record *record)
{
    static const hf_store_env env = {.host = "host", .program = "program", .note = ""};
    hf_claim   claim = {.id = {{1}}, .name = "n", .name_len = 1, .kind = HF_KIND_MUTEX, .mode = HF_MODE_EXCLUSIVE};
    hf_request request = {.verb = HF_VERB_ATTEMPT, .claim = &claim, .attempt.queue = true};
    hf__change change = {.env = &env, .request = &request, .at = moment};

    claim.lease_ms = 30000;
    claim.limit = claim.weight = 1;
    hf__record_start_timers(record, &(hf__record){.count = 0}, moment.now_us);
    hf__record_expire(record, &moment);
    change.record = *record;
    if (hf__change_apply(&change) == HF_OK && request.verdict.answer == HF_GRANTED)
        NEED(change.record.claims[0].held && request.verdict.lease_ms > 0);
    *record = change.record;
}

static void check_record(const char *text)
{
    hf__record record = {.count = 0}, again = {.count = 0};
    char      *written = NULL;

    if (hf__record_parse(&record, text) == HF_OK) {
        written = hf__record_format(&record);
        NEED(written != NULL && hf__record_parse(&again, written) == HF_OK && again.count == record.count);
        attempt(&record);
    }
    free(written);
    hf__record_finish(&record);
    hf__record_finish(&again);
}

static void check_lease(const char *text)
{
    json_t    *lease = json_loads(text, 0, NULL), *written = NULL;
    hf__record record = {.count = 0};
    hf_error   err;

    if (lease != NULL && hf__lease_read(&record, lease, &err) == HF_OK) {
        attempt(&record);
        written = hf__lease_write(&record, &moment);
    }
    json_decref(written);
    json_decref(lease);
    hf__record_finish(&record);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = fuzz_text(data, size);

    check_record(text);
    check_lease(text);
    free(text);
    return 0;
}
