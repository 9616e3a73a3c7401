/* SPDX-License-Identifier: MIT */
/* See scan_plan.h. */
#include "stores/sql/server/client/scan_plan.h"

#include <sys/param.h>

#include "base/time/clock.h"
#include "stores/sql/server/client/pace.h"

#define SLOW_MS 150 /* a table that takes longer is polled sooner by names */
#define AGAIN_MS 10000
#define POLL_US_PER_NAME 24 /* about what each name of a poll costs a slow server */

/* Idle scans take no more requests, and no more of the server's time than a slow server needs for the polls that
 * they replace. A scan's time varies, so the quicker of the last two counts. */
static void plan_idle_scan(hf__db_scan_plan *plan, const hf__db_scan *scan)
{
    int64_t cost_us = MIN(scan->server_us, plan->server_us);
    int64_t turn_ms = HF__DB_POLL_MOST_MS / MAX(scan->polls, 1);
    int64_t fair_ms = HF__DB_POLL_MOST_MS * cost_us / (scan->waiters * POLL_US_PER_NAME);
    int64_t pause_ms = fair_ms < HF__DB_POLL_MOST_MS ? MAX(fair_ms, turn_ms) : AGAIN_MS;

    plan->idle_us = hf__after_ms(scan->ended_us - cost_us, pause_ms);
    plan->server_us = scan->server_us;
    plan->break_even = scan->whole ? cost_us / POLL_US_PER_NAME + 1 : 0;
}

/* Only a woken waiter pays for the next try. */
static void give_up(hf__db_scan_plan *plan)
{
    plan->resume_us = hf__after_ms(plan->ended_us, AGAIN_MS);
    plan->idle_us = HF_NEVER_US;
    plan->break_even = 0;
}

void hf__db_scan_plan_update(hf__db_scan_plan *plan, const hf__db_scan *scan)
{
    plan->ended_us = scan->ended_us;
    if (scan->answered)
        plan->covered_us = scan->whole ? hf__after_ms(scan->ended_us, HF__DB_POLL_MOST_MS) : 0;
    if (scan->answered && scan->server_us < hf__after_ms(0, SLOW_MS))
        plan_idle_scan(plan, scan);
    else
        give_up(plan);
}

bool hf__db_scans_go_on(const hf__db_scan_plan *plan, int64_t waiters, int64_t polled_us)
{
    return plan->ended_us > polled_us && plan->break_even > 0 && waiters >= plan->break_even;
}
