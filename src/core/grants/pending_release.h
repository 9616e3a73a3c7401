/* SPDX-License-Identifier: MIT */
/*
 * Pending releases: releases that the store had not confirmed when their caller returned. The renewer retries each
 * one with backoff, until the store replies or the claim has certainly expired.
 *
 * A pending release is recorded in the held grant itself, so adding one cannot fail. Only a retry in flight needs
 * memory, and one spare retry is allocated in advance.
 */
#ifndef HF_CORE_PENDING_RELEASE_H
#define HF_CORE_PENDING_RELEASE_H

#include <stdbool.h>
#include <stdint.h>

#include <holdfast/store.h>

struct hf_client;
struct hf__held_grant;

typedef struct hf__release_retry {
    struct hf__release_retry *prev, *next; /* in renewer.completed_retries */
    struct hf__held_grant    *held;        /* the pending release's reference; owns the claim's name */
    hf_claim                  claim;       /* a copy, because the grant lives on after a failed downgrade */
    hf_request                request;
} hf__release_retry;

/* Under the mutex. Schedules retries of a failed release or downgrade. Takes over the caller's reference. */
void hf__pending_release_add(struct hf__held_grant *held, const hf_request *release, int64_t now_us);

/* Under the mutex. The same for a closing client's release that has not been sent yet. It is due at once. */
void hf__pending_release_add_unsent(struct hf__held_grant *held, int64_t keep_ms, int64_t now_us);

/* Under the mutex. Whether a release is in flight, or still waits for its first try. */
bool hf__pending_releases_are_leaving(const struct hf_client *client);

/* Under the mutex. Schedules counted attempts of a claim until one has written its mark, and then its release.
 * Takes over the caller's reference. */
void hf__pending_release_add_attempt(struct hf__held_grant *held, int64_t now_us);

/* Handles replies and begins the retries that are due; only one if the store blocks in begin(). Call without the
 * mutex. */
void hf__pending_releases_step(struct hf_client *client);

/* Under the mutex. Returns the time of the next step, or 0 if a reply is waiting. */
int64_t hf__pending_releases_next_us(const struct hf_client *client);

/* Under the mutex, after the store is closed. Drops all pending releases. */
void hf__pending_releases_drop(struct hf_client *client);

#endif
