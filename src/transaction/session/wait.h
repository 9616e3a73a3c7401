/* SPDX-License-Identifier: MIT */
/* The limits of a wait, and the pauses between its tries. */
#ifndef HF_TRANSACTION_WAIT_H
#define HF_TRANSACTION_WAIT_H

#include <holdfast.h>

#define HF_DATABASE_WAIT_MS 10000 /* for another transaction, if the caller has set no limit */

typedef struct hf__wait {
    int64_t        until_us;
    const hf_stop *stop; /* may be NULL */
} hf__wait;

hf__wait hf__wait_begin(int64_t wait_ms, const hf_stop *stop);

/* Returns HF_FOREVER for a wait without a limit. */
int64_t hf__wait_left_ms(hf__wait wait);

/* What is left for one wait in the database, which always has a limit. */
int64_t hf__wait_left_in_database_ms(hf__wait wait);

/* Gives back the time since begun_us, which was no wait. */
void hf__wait_exclude(hf__wait *wait, int64_t begun_us);

/* Returns HF_CANCELLED if the stop is requested, otherwise HF_OK. */
[[nodiscard]] int hf__wait_check_stop(const hf_stop *stop, hf_error *err);

/* Sleeps for a random time below max_ms, so that rivals do not meet again. Returns as hf__wait_check_stop(). */
[[nodiscard]] int hf__wait_pause(int64_t max_ms, const hf_stop *stop, hf_error *err);

#endif
