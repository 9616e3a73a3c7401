/* SPDX-License-Identifier: MIT */
#include "stores/redis/connection/lending.h"

#include "base/time/clock.h"

#define LENDING_US (10 * HF_US_PER_MS)

/* A program that has not read the last reply has no empty queue, and so cannot prolong the lending. */
static bool is_uncontended(const hf__multiplexer *mux)
{
    return mux->queue.tail - mux->queue.head <= 1 && mux->queue.sent == mux->queue.tail && mux->state == HF__MUX_OPEN &&
           !mux->unsent;
}

bool hf__lending_begin(hf__multiplexer *mux)
{
    int64_t now_us = hf__now_us(), until_us = now_us + LENDING_US;
    bool    has_time = mux->queue.due_us > until_us + LENDING_US; /* or else a reply could lie unread at its deadline */

    if (!is_uncontended(mux))
        mux->lending.crowded_until_us = until_us;
    if (mux->borrower == NULL || mux->leading || !has_time || now_us < mux->lending.crowded_until_us) {
        hf__lending_end(mux);
        return false;
    }
    if (!mux->lending.is_active)
        mux->lending.is_active = hf__poll_set_add(mux->borrower, hf__connection_fd(mux->conn), true, 0);
    mux->lending.until_us = until_us;
    return mux->lending.is_active;
}

void hf__lending_review(hf__multiplexer *mux)
{
    if (mux->lending.is_active && (!is_uncontended(mux) || mux->lending.until_us <= hf__now_us()))
        hf__lending_end(mux);
}

void hf__lending_end(hf__multiplexer *mux)
{
    if (mux->lending.is_active)
        hf__poll_set_remove(mux->borrower, hf__connection_fd(mux->conn));
    mux->lending.is_active = false;
}
