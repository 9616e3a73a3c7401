/* SPDX-License-Identifier: MIT */
/* The hf_store_ops of the Kubernetes store: the record layer, with a Lease for each record. */
#include "base/time/clock.h"
#include "base/url/url_options.h"
#include "stores/kubernetes/lease/calls.h"
#include "stores/kubernetes/lease/sweeper.h"
#include "stores/kubernetes/record/store.h"
#include "stores/shared/findings.h"

#define SKEW_DEFAULT_MS 1000
#define SKEW_MAX_MS 3600000
#define PROBES 3

typedef struct kubernetes_store {
    hf__record_store  records;
    hf__kube_client  *client;
    hf__lease_sweeper sweeper;
} kubernetes_store;

static hf__kube_client *client_of(hf_store *store)
{
    return ((kubernetes_store *)store)->client;
}

/* ---- The backend ------------------------------------------------------------------------------------------------- */

static int get(hf_store *store, const char *name, hf__record *record, hf__record_deadline deadline, hf_error *err)
{
    return hf__lease_get(client_of(store), name, record, deadline, err);
}

static int put(hf_store *store, const hf__record *record, const hf__moment *at, hf__record *stored,
               hf__record_deadline deadline, hf_error *err)
{
    int status = hf__lease_put(client_of(store), record, at, stored, deadline, err);

    if (status == HF_OK && record->envelope == NULL)
        hf__lease_sweeper_start(&((kubernetes_store *)store)->sweeper, &stored->time);
    return status;
}

static int list(hf_store *store, hf__record_reader *reader, hf_error *err)
{
    return hf__lease_list(client_of(store), reader, store->env->server_timeout_ms, err);
}

static void *watch_open(hf_store *store, const char *name)
{
    return hf__lease_watch(client_of(store), name);
}

static int watch_next(void *watch, hf__record *record, int64_t until_us)
{
    return hf__lease_watch_next(watch, record, until_us);
}

static void watch_close(void *watch)
{
    hf__kube_watch_free(watch);
}

static bool pass_finding(const hf_finding *finding, void *arg)
{
    hf__findings *findings = arg;

    hf__report(findings, finding->severity, finding->topic, "%s", finding->text);
    return !findings->stopped;
}

static int check(hf_store *store, hf_request *request)
{
    hf__findings     findings = hf__findings_of(request);
    hf__clock_probes probes = {.count = 0};
    hf__server_time  time;
    int64_t          timeout_ms = store->env->server_timeout_ms, deadline_us = request->deadline_us;

    for (int i = 0; i < PROBES; i++) {
        int status = hf__lease_server_time(client_of(store), &time, deadline_us, &request->err);
        if (status != HF_OK)
            return status;
        hf__clock_probes_add(&probes, time.sent_us, hf__moment_now(&time, 0).likely_us);
        deadline_us = hf__after_ms(hf__now_us(), timeout_ms); /* contract 25 */
    }
    hf__report_round_trip(&findings, &probes);
    hf__report_clock(&findings, &probes, NULL);
    return hf__kube_check(client_of(store), pass_finding, &findings, timeout_ms, &request->err);
}

static const hf__record_backend leases = {get, put, list, watch_open, watch_next, watch_close, check};

/* ---- The store --------------------------------------------------------------------------------------------------- */

static int kubernetes_open(hf_store *base, const hf_url *url, hf_error *err)
{
    static const hf__url_option options[] = {{"skew", HF__AS_TIME(hf__record_store, skew_ms, 0, SKEW_MAX_MS)}, {NULL}};
    kubernetes_store           *store = (kubernetes_store *)base;
    hf__server_time             time;
    int                         status;

    store->records.skew_ms = SKEW_DEFAULT_MS;
    status = hf__kube_client_open(&store->client, url, &(hf__option_group){options, &store->records, NULL}, err);
    if (status != HF_OK)
        return status;
    status = hf__lease_server_time(store->client, &time, hf__after_ms(hf__now_us(), base->env->server_timeout_ms), err);
    if (status != HF_OK) {
        hf__kube_client_close(store->client);
        return status;
    }
    store->records.opened = time;
    hf__record_store_init(&store->records, &leases);
    hf__lease_sweeper_init(&store->sweeper, store->client, store->records.skew_ms);
    return HF_OK;
}

static void kubernetes_close(hf_store *base)
{
    kubernetes_store *store = (kubernetes_store *)base;

    hf__lease_sweeper_wait(&store->sweeper);
    hf__kube_client_stop(store->client);
    hf__record_store_finish(&store->records);
    hf__lease_sweeper_finish(&store->sweeper);
    hf__kube_client_close(store->client);
}

extern const hf_store_ops hf__kubernetes_ops;

const hf_store_ops hf__kubernetes_ops = {
    .abi = HF_STORE_ABI,
    .scheme = "kubernetes",
    .size = sizeof(kubernetes_store),
    .caps = HF__RECORD_CAPS,
    .open = kubernetes_open,
    .close = kubernetes_close,
    .begin = hf__record_begin,
    .drive = hf__record_drive,
    .watch = hf__record_watch,
    .unwatch = hf__record_unwatch,
    .clock_us = hf__record_clock_us,
};
