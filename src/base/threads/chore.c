/* SPDX-License-Identifier: MIT */
#include "base/threads/chore.h"

#include "base/time/clock.h"

static _Thread_local hf__chore current;
static _Thread_local int64_t   due_us = HF_NEVER_US;

void hf__chore_begin(hf__chore chore)
{
    current = chore;
    due_us = hf__after_ms(hf__now_us(), chore.pause_ms);
}

void hf__chore_end(void)
{
    due_us = HF_NEVER_US;
}

int64_t hf__chore_due_us(void)
{
    return due_us;
}

void hf__chore_run(void)
{
    hf__chore chore = current;

    hf__chore_end();
    chore.run(chore.arg);
    hf__chore_begin(chore);
}
