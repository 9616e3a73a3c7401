/* SPDX-License-Identifier: MIT */
/*
 * Deletes idle Leases that Holdfast has created. Only a creation adds to them, so a creation starts the sweep. It runs
 * on a thread of its own, and its failures are not reported: hf_check() names the rights that it needs.
 */
#ifndef HF_KUBERNETES_LEASE_SWEEPER_H
#define HF_KUBERNETES_LEASE_SWEEPER_H

#include <pthread.h>

#include "stores/kubernetes/client/client.h"
#include "stores/kubernetes/record/term.h"

typedef struct hf__lease_sweeper {
    hf__kube_client *client;
    int64_t          skew_ms;

    pthread_mutex_t mutex; /* guards the members below; a leaf lock */
    pthread_cond_t  ended;
    pthread_t       thread;
    bool            running, joinable;
    int64_t         next_us; /* no sweep starts before this time */
    hf__server_time time;    /* of the creation that has started the last sweep */
} hf__lease_sweeper;

void hf__lease_sweeper_init(hf__lease_sweeper *sweeper, hf__kube_client *client, int64_t skew_ms);

/* Starts a sweep, unless there has been one lately. */
void hf__lease_sweeper_start(hf__lease_sweeper *sweeper, const hf__server_time *time);

/* Gives a running sweep a moment, or a command that ends at once would never delete anything. */
void hf__lease_sweeper_wait(hf__lease_sweeper *sweeper);

/* The client must be stopped, and no sweep may start any more. */
void hf__lease_sweeper_finish(hf__lease_sweeper *sweeper);

#endif
