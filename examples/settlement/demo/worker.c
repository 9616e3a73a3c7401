/* SPDX-License-Identifier: MIT */

/* A worker simulates one server: it takes requests one at a time, settles them and replies. */
#include "demo/run.h"

static void worker_at(enum point point, const char *order, void *arg)
{
    struct run *run = arg;
    faults_inject(run->shared, point, order);
}

/* A busy lock does not prove that its holder will begin the work, and the sweep finds only orders that are settling. */
static enum reply worker_serve(struct run *run, const struct request *request)
{
    enum reply reply;
    do
        reply = settle(&run->job, request->order, request->amount_cents, SETTLE_WAIT_MS);
    while (reply == REPLY_PROCESSING && orders_status(run->job.orders, request->order) == ORDER_OPEN);
    return reply;
}

void worker_run(struct run *run)
{
    int64_t index;
    run->job.at = worker_at;
    while ((index = shared_take(run->shared)) >= 0) {
        const struct request *request = &run->requests.list[index];
        shared_reply(run->shared, index, worker_serve(run, request));
    }
}
