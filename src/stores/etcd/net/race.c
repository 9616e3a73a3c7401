/* SPDX-License-Identifier: MIT */
/* See race.h. */
#include "stores/etcd/net/race.h"

#include "base/time/clock.h"
#include "stores/shared/race.h"

typedef struct candidate {
    bool      tried;
    hf__grpc *grpc; /* NULL: it has failed */
    hf_error  err;
} candidate;

typedef struct field {
    const hf__etcd_race *race;
    candidate            candidates[HF__ETCD_HOSTS_MAX];
} field;

hf__etcd_endpoint hf__etcd_endpoint_of(const hf__etcd_config *config, size_t turn, hf__etcd_endpoint common)
{
    common.host = &config->hosts[turn % config->host_count];
    common.tls = config->tls.on ? &config->tls : NULL;
    common.rotation = turn / config->host_count;
    return common;
}

/* Any failure leaves the other hosts their chance. */
static int try_host(void *arg, int index, int stop_fd)
{
    field               *f = arg;
    const hf__etcd_race *race = f->race;
    candidate           *self = &f->candidates[index];
    hf__etcd_endpoint    endpoint = hf__etcd_endpoint_of(race->config, race->turn + (size_t)index, race->endpoint);

    endpoint.stop_fd = stop_fd;
    self->tried = index == 0 || hf__now_us() < race->until_us;
    if (self->tried)
        hf__grpc_open(&self->grpc, &endpoint, race->until_us, &self->err);
    return self->grpc != NULL ? HF_OK : HF_EUNREACHABLE;
}

/* Returns the first host that is connected, or else the last that was tried. Closes the other connections. */
static size_t keep_one(field *f)
{
    size_t kept = 0;

    for (size_t i = 1; i < f->race->config->host_count; i++) {
        if (f->candidates[kept].grpc != NULL)
            hf__grpc_unref(f->candidates[i].grpc);
        else if (f->candidates[i].tried)
            kept = i;
    }
    return kept;
}

int hf__etcd_race_run(hf__etcd_race *race, hf__grpc **grpc, hf_error *err)
{
    field          f = {.race = race};
    const hf__race hosts = {.count = (int)race->config->host_count,
                            .stagger_us = race->stagger_ms * HF_US_PER_MS,
                            .stop_fd = race->endpoint.stop_fd,
                            .run = try_host,
                            .arg = &f};
    size_t         kept;

    if (hosts.count == 1 || !hf__race_run(&hosts))
        try_host(&f, 0, hosts.stop_fd);
    kept = keep_one(&f);
    race->turn += kept;
    if (f.candidates[kept].grpc == NULL) {
        *err = f.candidates[kept].err;
        return err->status;
    }
    *grpc = f.candidates[kept].grpc;
    hf__grpc_stop_with(*grpc, hosts.stop_fd);
    return HF_OK;
}
