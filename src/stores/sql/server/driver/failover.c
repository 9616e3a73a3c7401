/* SPDX-License-Identifier: MIT */
/* See failover.h. The hosts race, and so do the addresses of each host. */
#include "stores/sql/server/driver/failover.h"

#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/error.h"
#include "base/io/resolve.h"
#include "base/io/stagger.h"
#include "base/time/clock.h"
#include "stores/shared/race.h"

#define ADDRESSES_MAX HF__RACE_MAX /* per host name */
#define SPREAD_DIVISOR 4

typedef struct candidate {
    void    *conn;
    int      number; /* its value of `last` */
    int      status;
    hf_error err;
} candidate;

/* The hosts of a URL, or the addresses of one host. */
typedef struct field {
    const hf__failover *failover;
    hf__patience        patience;
    int64_t             began_us;
    int                 count, first;
    int (*try)(const struct field *field, int which, hf__patience *patience, candidate *result);
    candidate *candidates; /* in the order of their starts */

    int                    host; /* these two are for a field of addresses */
    const struct addrinfo *addresses;
} field;

/* ---- A field ----------------------------------------------------------------------------------------------------- */

/* A later start moves the deadline of the first reply. */
static int run_candidate(void *arg, int index, int stop_fd)
{
    const field *f = arg;
    candidate   *self = &f->candidates[index];
    hf__patience patience = f->patience;
    int64_t      deadline_us = patience.deadline_us + (hf__now_us() - f->began_us);

    patience.deadline_us = MIN(deadline_us, patience.latest_us);
    patience.stop_fd = stop_fd;
    self->status = f->try(f, (f->first + index) % f->count, &patience, self);
    return self->status;
}

/* Without threads, the candidates take turns. */
static void run_candidates(field *f)
{
    int64_t        timeout_us = f->patience.deadline_us - f->began_us;
    int64_t        spread_us = timeout_us / SPREAD_DIVISOR / MAX(f->count - 1, 1);
    const hf__race race = {.count = f->count,
                           .stagger_us = MIN(hf__stagger_us(timeout_us, (size_t)f->count), spread_us),
                           .stop_fd = f->patience.stop_fd,
                           .run = run_candidate,
                           .arg = f};

    if (f->count > 1 && hf__race_run(&race))
        return;
    for (int i = 0; i < f->count && run_candidate(f, i, race.stop_fd) == HF_EUNREACHABLE; i++)
        continue;
}

/* The addresses of a name belong to one server, so a refusal by any of them counts. Among hosts, the first counts: if
 * it was unreachable, it may be the one that accepts the client. */
static const candidate *deciding_candidate(const field *f)
{
    for (int i = 0; i < f->count; i++)
        if (f->candidates[i].status == HF_OK)
            return &f->candidates[i];
    for (int i = 0; i < f->count && f->addresses != NULL; i++)
        if (f->candidates[i].status != HF_EUNREACHABLE)
            return &f->candidates[i];
    return &f->candidates[0];
}

static void keep_one(const field *f, candidate *result)
{
    const candidate *decider = deciding_candidate(f);

    for (int i = 0; i < f->count; i++)
        if (f->candidates[i].status == HF_OK && &f->candidates[i] != decider)
            f->failover->close(f->candidates[i].conn);
    if (decider->status == HF_OK)
        memcpy(result->conn, decider->conn, f->failover->size);
    result->number = decider->number;
    result->status = decider->status;
    result->err = decider->err;
}

static int try_field(field *f, candidate *result)
{
    char *conns = calloc((size_t)f->count, f->failover->size);

    f->began_us = hf__now_us();
    f->candidates = calloc((size_t)f->count, sizeof *f->candidates);
    if (conns == NULL || f->candidates == NULL) {
        result->status = hf__fail(&result->err, HF_EEXHAUSTED, "out of memory for a connection");
    } else {
        for (int i = 0; i < f->count; i++)
            f->candidates[i] = (candidate){.conn = conns + (size_t)i * f->failover->size, .status = HF_EUNREACHABLE};
        run_candidates(f);
        keep_one(f, result);
    }
    free(f->candidates);
    free(conns);
    return result->status;
}

/* ---- Addresses and hosts ----------------------------------------------------------------------------------------- */

static int try_address(const field *f, int which, hf__patience *patience, candidate *result)
{
    const hf__failover    *failover = f->failover;
    const struct addrinfo *at = f->addresses;
    char                   address[NI_MAXHOST];
    int                    error;

    for (int skip = which; skip > 0; skip--)
        at = at->ai_next;
    error = getnameinfo(at->ai_addr, at->ai_addrlen, address, sizeof address, NULL, 0, NI_NUMERICHOST);
    if (error != 0)
        return hf__fail(&result->err, HF_EUNREACHABLE, "invalid address for %s: %s", failover->hosts[f->host].name,
                        gai_strerror(error));
    result->number = f->host * ADDRESSES_MAX + which;
    return failover->connect(result->conn, failover->arg, f->host, address, patience, &result->err);
}

static int try_name(const hf__failover *failover, int host, const hf__patience *patience, candidate *result)
{
    struct addrinfo *list =
        hf__resolve_until(failover->hosts[host].name, "0", patience->stop_fd, patience->deadline_us, &result->err);
    field f = {.failover = failover, .patience = *patience, .try = try_address, .host = host, .addresses = list};
    int   last = atomic_load(failover->last), status;

    if (list == NULL)
        return HF_EUNREACHABLE;
    for (const struct addrinfo *at = list; at != NULL && f.count < ADDRESSES_MAX; at = at->ai_next)
        f.count++;
    f.first = last / ADDRESSES_MAX == host ? last % ADDRESSES_MAX : 0;
    status = try_field(&f, result);
    freeaddrinfo(list);
    return status;
}

static int try_host(const field *f, int which, hf__patience *patience, candidate *result)
{
    const hf__failover *failover = f->failover;

    if (failover->hosts[which].resolve)
        return try_name(failover, which, patience, result);
    result->number = which * ADDRESSES_MAX;
    return failover->connect(result->conn, failover->arg, which, NULL, patience, &result->err);
}

int hf__failover_connect(const hf__failover *failover, void *conn, const hf__patience *patience, hf_error *err)
{
    field     f = {.failover = failover,
                   .patience = *patience,
                   .count = failover->count,
                   .first = atomic_load(failover->last) / ADDRESSES_MAX,
                   .try = try_host};
    candidate result = {.conn = conn};

    if (try_field(&f, &result) == HF_OK)
        atomic_store(failover->last, result.number);
    else if (err != NULL)
        *err = result.err;
    return result.status;
}
