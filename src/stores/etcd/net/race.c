/* SPDX-License-Identifier: MIT */
/* See race.h. A runner publishes its result through `ended`, so no lock is needed. */
#include "stores/etcd/net/race.h"

#include <errno.h>
#include <poll.h>
#include <stdatomic.h>
#include <sys/param.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/os/wakeup.h"
#include "base/thread.h"

typedef struct runner {
    hf__etcd_endpoint endpoint;
    int64_t           until_us;
    const hf__wakeup *changed;
    pthread_t         thread;
    atomic_bool       ended;
    hf__grpc         *grpc; /* NULL: it has failed */
    hf_error          err;
} runner;

typedef struct field {
    hf__etcd_race *race;
    hf__wakeup     changed, over;
    runner         runners[HF__ETCD_HOSTS_MAX];
    size_t         started;
    int64_t        next_us; /* when the next runner starts */
} field;

hf__etcd_endpoint hf__etcd_endpoint_of(const hf__etcd_config *config, size_t turn, hf__etcd_endpoint common)
{
    common.host = &config->hosts[turn % config->host_count];
    common.tls = config->tls.on ? &config->tls : NULL;
    common.rotation = turn / config->host_count;
    return common;
}

static void *run(void *arg)
{
    runner *r = arg;

    hf__grpc_open(&r->grpc, &r->endpoint, r->until_us, &r->err);
    atomic_store(&r->ended, true);
    hf__wakeup_set(r->changed);
    return NULL;
}

static int start_next(field *f, hf_error *err)
{
    const hf__etcd_race *race = f->race;
    runner              *r = &f->runners[f->started];
    int                  sys;

    r->endpoint = hf__etcd_endpoint_of(race->config, race->turn + f->started, race->endpoint);
    r->endpoint.stop_fd = f->over.fd;
    r->until_us = race->until_us;
    r->changed = &f->changed;
    if ((sys = hf__thread_start(&r->thread, run, r, "hf-etcd-connect")) != 0)
        return hf__fail_sys(err, HF_EEXHAUSTED, sys, "cannot start a thread");
    f->started++;
    f->next_us = hf__after_ms(hf__now_us(), race->stagger_ms);
    return HF_OK;
}

static runner *find_winner(field *f, size_t *failed)
{
    *failed = 0;
    for (runner *r = f->runners; r < f->runners + f->started; r++) {
        if (!atomic_load(&r->ended))
            continue;
        if (r->grpc != NULL)
            return r;
        ++*failed;
    }
    return NULL;
}

/* Returns false if the client was closed. */
static bool await_change(field *f, int64_t until_us)
{
    struct pollfd fds[] = {{.fd = f->changed.fd, .events = POLLIN},
                           {.fd = f->race->endpoint.stop_fd, .events = POLLIN}};

    poll(fds, 2, (int)MIN(hf__ms_until(until_us, hf__now_us()), HF_WAIT_SLICE_MS) + 1);
    hf__wakeup_clear(&f->changed);
    return fds[1].revents == 0;
}

static bool next_is_due(field *f)
{
    return hf__now_us() >= f->next_us || atomic_load(&f->runners[f->started - 1].ended);
}

static runner *await_winner(field *f, hf_error *err)
{
    for (;;) {
        size_t  failed;
        runner *winner = find_winner(f, &failed);
        bool    has_next = f->started < f->race->config->host_count && hf__now_us() < f->race->until_us;

        if (winner != NULL)
            return winner;
        if (f->started == 0 || (has_next && next_is_due(f))) {
            if (start_next(f, err) != HF_OK)
                return NULL;
        } else if (failed == f->started) {
            *err = f->runners[failed - 1].err;
            return NULL;
        } else if (!await_change(f, has_next ? f->next_us : HF_NEVER_US)) {
            hf__fail(err, HF_EUNREACHABLE, "the client was closed");
            return NULL;
        }
    }
}

static int run_field(field *f, hf__grpc **grpc, hf_error *err)
{
    runner *winner = await_winner(f, err);

    hf__wakeup_set(&f->over);
    for (runner *r = f->runners; r < f->runners + f->started; r++) {
        pthread_join(r->thread, NULL);
        if (r != winner)
            hf__grpc_unref(r->grpc);
    }
    if (winner == NULL) {
        f->race->turn += f->started - 1;
        return err->status;
    }
    f->race->turn += (size_t)(winner - f->runners);
    hf__grpc_stop_with(winner->grpc, f->race->endpoint.stop_fd);
    *grpc = winner->grpc;
    return HF_OK;
}

int hf__etcd_race_run(hf__etcd_race *race, hf__grpc **grpc, hf_error *err)
{
    hf__etcd_endpoint first = hf__etcd_endpoint_of(race->config, race->turn, race->endpoint);
    field             f = {.race = race, .changed = HF__WAKEUP_CLOSED, .over = HF__WAKEUP_CLOSED};
    int               status;

    if (race->config->host_count == 1)
        return hf__grpc_open(grpc, &first, race->until_us, err);
    if (hf__wakeup_open(&f.changed) && hf__wakeup_open(&f.over))
        status = run_field(&f, grpc, err);
    else
        status = hf__fail_sys(err, HF_EEXHAUSTED, errno, "no descriptor left for waiting");
    hf__wakeup_close(&f.changed);
    hf__wakeup_close(&f.over);
    return status;
}
