/* SPDX-License-Identifier: MIT */
/*
 * The requests on Leases, in terms of records. record/backend.h says what each must do.
 *
 * A watch names no version. It then begins with the present state, so no version can be too old or too new.
 */
#ifndef HF_KUBERNETES_LEASE_CALLS_H
#define HF_KUBERNETES_LEASE_CALLS_H

#include "stores/kubernetes/client/client.h"
#include "stores/kubernetes/record/backend.h"

[[nodiscard]] int hf__lease_get(hf__kube_client *client, const char *name, hf__record *record,
                                hf__record_deadline deadline, hf_error *err);
[[nodiscard]] int hf__lease_put(hf__kube_client *client, const hf__record *record, const hf__moment *at,
                                hf__record *stored, hf__record_deadline deadline, hf_error *err);

/* Deletes the Lease if it still has the record's version. It is no failure if it has another, or is gone. */
[[nodiscard]] int hf__lease_delete(hf__kube_client *client, const hf__record *record, int64_t deadline_us,
                                   hf_error *err);

/* Lists all Leases, or those that the login's Roles name. Each request after the first has timeout_ms. */
[[nodiscard]] int hf__lease_list(hf__kube_client *client, hf__record_reader *reader, int64_t timeout_ms, hf_error *err);

/* Lists for the sweep. `selector` is a percent-encoded label selector. */
[[nodiscard]] int hf__lease_select(hf__kube_client *client, const char *selector, hf__record_reader *reader,
                                   hf_error *err);

/* Reads the server's clock with a request that needs no right. */
[[nodiscard]] int hf__lease_server_time(hf__kube_client *client, hf__server_time *time, int64_t deadline_us,
                                        hf_error *err);

hf__kube_watch   *hf__lease_watch(hf__kube_client *client, const char *name);
[[nodiscard]] int hf__lease_watch_next(hf__kube_watch *watch, hf__record *record, int64_t until_us);

#endif
