/* SPDX-License-Identifier: MIT */
/* How every C agent gives up. */
#ifndef HF_BENCH_PEERS_FAIL_H
#define HF_BENCH_PEERS_FAIL_H

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Replies "failed WHAT: REASON" and exits. */
static inline _Noreturn void agent_fail(const char *what, const char *reason)
{
    printf("failed %s: %.*s\n", what, (int)strcspn(reason, "\n"), reason);
    fflush(stdout);
    _Exit(1);
}

#endif
