/* SPDX-License-Identifier: MIT */
/* Marks by name and by expiry. */
#include "stores/memory/marks.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/request.h"
#include "base/time/clock.h"
#include "stores/shared/note.h"

mark_row *hf__mark_table_find(mark_table *marks, const char *name, size_t len)
{
    mark_row *row;

    HASH_FIND(hh, marks->by_name, name, len, row);
    return row;
}

void hf__mark_table_remove(mark_table *marks, mark_row *row)
{
    hf__heap_remove(&marks->by_expiry, &row->expiry);
    HASH_DEL(marks->by_name, row);
    free(row);
}

void hf__mark_table_expire(mark_table *marks, int64_t now_us)
{
    while (marks->by_name != NULL && hf__heap_top(&marks->by_expiry)->at_us <= now_us)
        hf__mark_table_remove(marks, (mark_row *)hf__heap_top(&marks->by_expiry));
}

const hf__stored_mark *hf__mark_row_read(mark_row *row, int64_t now_us)
{
    if (row == NULL)
        return NULL;
    row->mark.info.holder.left_ms = hf__ms_until(row->expiry.at_us, now_us);
    return &row->mark;
}

const hf__stored_mark *hf__mark_table_read(mark_table *marks, const hf_claim *claim, int64_t now_us)
{
    if (claim->once == NULL)
        return NULL;
    return hf__mark_row_read(hf__mark_table_find(marks, claim->name, claim->name_len), now_us);
}

static mark_row *row_new(const hf_request *request, const hf_holder *holder, int64_t tries)
{
    const hf_claim *claim = request->claim;
    size_t          result_len = hf__mark_result_len(request);
    mark_row       *row = calloc(1, sizeof *row + claim->name_len + result_len);

    if (row == NULL)
        return NULL;
    memcpy(row->bytes, claim->name, claim->name_len);
    memcpy(row->bytes + claim->name_len, hf__mark_result(request), result_len);
    memcpy(row->mark.digest, claim->once->digest, HF_DIGEST_SIZE);
    row->mark.result = row->bytes + claim->name_len;
    row->mark.claim = claim->id;
    row->mark.info = (hf_mark){
        .name = row->bytes,
        .name_len = claim->name_len,
        .done = hf__request_completes(request),
        .tries = tries,
        .fence = claim->fence,
        .result_len = result_len,
        .holder = *holder,
    };
    hf__replace_note(&row->mark.info.holder, request);
    row->mark.info.holder.since_ms = hf__wall_us() / HF_US_PER_MS;
    return row;
}

static bool row_add(mark_table *marks, mark_row *row, int64_t expires_us)
{
    if (!hf__heap_reserve(&marks->by_expiry, marks->by_expiry.count + 1))
        return false;
    HASH_ADD_KEYPTR(hh, marks->by_name, row->mark.info.name, row->mark.info.name_len, row);
    if (row->hh.tbl == NULL)
        return false;
    hf__heap_set(&marks->by_expiry, &row->expiry, expires_us);
    return true;
}

bool hf__mark_table_write(mark_table *marks, hf_request *request, const hf_holder *holder, int64_t now_us)
{
    const hf_claim *claim = request->claim;
    mark_row       *old = hf__mark_table_find(marks, claim->name, claim->name_len);
    mark_row       *row = row_new(request, holder, hf__mark_tries_with(hf__mark_row_read(old, now_us), claim));

    if (row == NULL || !row_add(marks, row, hf__after_ms(now_us, hf__mark_lifetime_ms(request)))) {
        free(row);
        request->status = hf__fail(&request->err, HF_EEXHAUSTED, "out of memory for a mark");
        return false;
    }
    if (old != NULL)
        hf__mark_table_remove(marks, old);
    return true;
}

bool hf__mark_table_end_try(mark_table *marks, hf_request *release, const hf_holder *holder, int64_t now_us)
{
    mark_row *row = hf__mark_table_find(marks, release->claim->name, release->claim->name_len);
    int64_t   tries = hf__mark_tries_after(hf__mark_row_read(row, now_us), release, holder != NULL);

    if (tries == HF__MARK_UNCHANGED)
        return true;
    if (row == NULL)
        return hf__mark_table_write(marks, release, holder, now_us);
    row->mark.info.tries = tries;
    hf__replace_note(&row->mark.info.holder, release);
    if (tries == 0)
        hf__mark_table_remove(marks, row);
    else if (release->release.try_end == HF_TRY_FAILED)
        hf__heap_set(&marks->by_expiry, &row->expiry, hf__after_ms(now_us, hf__mark_lifetime_ms(release)));
    else
        row->mark.claim = (hf_id){{0}};
    return true;
}
