/* SPDX-License-Identifier: MIT */
/*
 * A record as a Lease object. The record is an annotation, and `spec` tells client-go's leader election whether the
 * name is held. Pure computation. src/stores/kubernetes/formats.md describes the fields.
 */
#ifndef HF_KUBERNETES_LEASE_OBJECT_H
#define HF_KUBERNETES_LEASE_OBJECT_H

#include "stores/kubernetes/client/client.h"
#include "stores/kubernetes/record/record.h"

#define HF__LEASE_NAME_SIZE HF__KUBE_NAME_SIZE

/* This label is on the Leases that Holdfast may delete. Its value says from when, in seconds since 1970. */
#define HF__LEASE_IDLE_LABEL "holdfast/delete-after"

/* The name of a lock's Lease. No two locks have the same. */
void hf__lease_name(char lease_name[HF__LEASE_NAME_SIZE], const char *name);

/* Fills an empty record, except for its time. Returns HF_OK, HF_EREFUSED or HF_EEXHAUSTED. */
[[nodiscard]] int hf__lease_read(hf__record *record, const json_t *lease, hf_error *err);

/* The object that replaces the record's version, or creates the record. Returns NULL if memory has run out. */
json_t *hf__lease_write(const hf__record *record, const hf__moment *at);

#endif
