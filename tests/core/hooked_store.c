/* SPDX-License-Identifier: MIT */
/* See hooked_store.h. */
#include "hooked_store.h"

#include "api/open.h"
#include "base/time/clock.h"

extern const hf_store_ops hf__memory_ops;

hooked_state hooked;

static hf_store_ops ops;
static hf_store    *store;
static int64_t      clock_us = HF_US_PER_S;

static int64_t read_clock(void)
{
    return clock_us;
}

static void stay_pending(hf_request *request)
{
    (void)request;
}

void hooked_execute(hf_request *request)
{
    void (*done)(hf_request *) = request->done;

    request->done = stay_pending;
    hf__memory_ops.begin(store, request);
    request->done = done;
}

static void hooked_begin(hf_store *base, hf_request *request)
{
    store = base;
    hooked.env = base->env;
    hooked.hook(request);
    if (request != hooked.pending)
        request->done(request);
}

void hooked_pass(int64_t ms)
{
    int64_t until_us = hf__after_ms(clock_us, ms), next_us;

    while ((next_us = hf__client_step(hooked.client)) <= until_us)
        if (next_us > clock_us)
            clock_us = next_us;
    if (until_us > clock_us)
        clock_us = until_us;
}

void hooked_jump(int64_t ms)
{
    clock_us = hf__after_ms(clock_us, ms);
}

static void reopen(unsigned caps)
{
    must_close(hooked.client);
    ops.caps = caps;
    assert_status(HF_OK, hf__client_open(&hooked.client, "hooked:", NULL, true, NULL));
}

void hooked_reopen_with(unsigned caps)
{
    reopen(hf__memory_ops.caps | caps);
}

void hooked_reopen_without(unsigned caps)
{
    reopen(hf__memory_ops.caps & ~caps);
}

int hooked_setup(void **state)
{
    static const hf__clock virtual_clock = {read_clock, read_clock};

    (void)state;
    if (ops.scheme == NULL) {
        ops = hf__memory_ops;
        ops.scheme = "hooked";
        ops.begin = hooked_begin;
        assert_status(HF_OK, hf_store_register(&ops));
        hf__clock_replace(&virtual_clock);
    }
    hooked = (hooked_state){.hook = hooked_execute};
    hooked_reopen_without(HF_CAP_FIFO);
    return hf__client_open(&hooked.other, "memory:", NULL, true, NULL);
}

int hooked_teardown(void **state)
{
    (void)state;
    must_close(hooked.client);
    clock_us = hf__after_ms(clock_us, HF_LEASE_MAX_MS); /* ends all marks and detached grants */
    return hf_close(hooked.other, 0);
}
