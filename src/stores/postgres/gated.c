/* SPDX-License-Identifier: MIT */
/* See gated.h. */
#include "stores/postgres/gated.h"

#include "base/threads/fork_gate.h"

HF__FORK_GATE(fork_gate, .wait_ms = 0);

PQconninfoOption *hf__pg_defaults(void)
{
    hf__fork_gate_lock(&fork_gate);
    PQconninfoOption *options = PQconndefaults();
    hf__fork_gate_unlock(&fork_gate);
    return options;
}

PGconn *hf__pg_connect_start(const char *const *keywords, const char *const *values)
{
    hf__fork_gate_lock(&fork_gate);
    PGconn *pg = PQconnectStartParams(keywords, values, 0);
    hf__fork_gate_unlock(&fork_gate);
    return pg;
}

PostgresPollingStatusType hf__pg_connect_poll(PGconn *pg)
{
    hf__fork_gate_lock(&fork_gate);
    PostgresPollingStatusType step = PQconnectPoll(pg);
    hf__fork_gate_unlock(&fork_gate);
    return step;
}

void hf__pg_finish(PGconn *pg)
{
    hf__fork_gate_lock(&fork_gate);
    PQfinish(pg);
    hf__fork_gate_unlock(&fork_gate);
}
