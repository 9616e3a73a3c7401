/* SPDX-License-Identifier: MIT */
/* See mark.h. */
#include "stores/sql/queue/mark.h"

#include <stdlib.h>

#include "base/error.h"
#include "base/request.h"
#include "base/time/clock.h"

enum { NAME, ID, DIGEST, DONE, TRIES, FENCE, LEFT_US, RESULT_LEN, HOLDER, RESULT = HF__SQL_MARK_COLUMNS };

bool hf__sql_mark_read(hf__stored_mark *mark, const hf__sql_value *columns, int count)
{
    bool     has_result = count == RESULT + 1;
    uint64_t result_len;

    if (count != HF__SQL_MARK_COLUMNS && !has_result)
        return false;
    result_len = has_result ? columns[RESULT].len : (uint64_t)columns[RESULT_LEN].number;
    mark->info = (hf_mark){.name = columns[NAME].bytes,
                           .name_len = columns[NAME].len,
                           .done = columns[DONE].number != 0,
                           .tries = columns[TRIES].number > 0 ? columns[TRIES].number : 0,
                           .fence = columns[DONE].number != 0 ? hf__sql_time_read(&columns[FENCE]) : 0,
                           .result_len = result_len < HF_RESULT_MAX ? result_len : HF_RESULT_MAX};
    mark->result = has_result ? columns[RESULT].bytes : NULL;
    hf__sql_holder_read(&mark->info.holder, columns + HOLDER);
    mark->info.holder.left_ms = hf__sql_time_read(&columns[LEFT_US]) / HF_US_PER_MS;
    hf__sql_bytes_read(&mark->claim, sizeof mark->claim, &columns[ID]);
    hf__sql_bytes_read(mark->digest, sizeof mark->digest, &columns[DIGEST]);
    return true;
}

/* Returns NULL if out of memory. */
static hf__stored_mark *copy_mark(const hf__stored_mark *mark)
{
    size_t           result_len = mark->result != NULL ? mark->info.result_len : 0;
    hf__stored_mark *copy = malloc(sizeof *copy + result_len);

    if (copy == NULL)
        return NULL;
    *copy = *mark;
    copy->info.name = NULL;
    copy->info.name_len = 0;
    copy->info.result_len = result_len;
    copy->result = copy + 1;
    if (result_len > 0)
        memcpy(copy + 1, mark->result, result_len);
    return copy;
}

bool hf__sql_mark_row(void *arg, const hf__sql_value *columns, int count)
{
    hf__sql_mark   *mark = arg;
    hf__stored_mark read;

    if (mark->found != NULL || !hf__sql_mark_read(&read, columns, count))
        return true;
    mark->found = copy_mark(&read);
    mark->failed = mark->found == NULL;
    return !mark->failed;
}

void hf__sql_mark_clear(void *arg)
{
    hf__sql_mark *mark = arg;

    free(mark->found);
    *mark = (hf__sql_mark){.found = NULL};
}

int hf__sql_mark_status(const hf__sql_mark *mark, hf_error *err)
{
    return mark->failed ? hf__fail(err, HF_EEXHAUSTED, "out of memory while reading a mark") : HF_OK;
}

void hf__sql_outcome_args(const hf_request *request, hf__sql_value args[HF__SQL_OUTCOME_ARGS])
{
    const hf_claim *claim = request->claim;
    bool            done = hf__request_completes(request);

    args[0] = HF__BYTES(claim->name, claim->name_len);
    args[1] = HF__BYTES(claim->id.bytes, sizeof claim->id.bytes);
    args[2] = HF__BYTES(claim->once->digest, HF_DIGEST_SIZE);
    args[3] = HF__NUMBER(done);
    args[4] = HF__NUMBER(hf__after_ms(0, hf__mark_lifetime_ms(request)));
    args[5] = HF__BYTES(hf__mark_result(request), hf__mark_result_len(request));
}
