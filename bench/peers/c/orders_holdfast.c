/* SPDX-License-Identifier: MIT */
/*
 * See orders.h: Holdfast. With the argument "defaults" it has the default lease. Otherwise its lease is short, so that
 * the held locks need renewals during a measurement.
 */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <holdfast.h>

#include "orders.h"

#define HELD 100
#define LEASE_MS 3000
#define WAIT_MS 5000
#define TRIES 30 /* outside a measurement, where the server may still be busy with the last one */

static hf_client *client;
static hf_lock   *held[HELD];

const char *orders_open(const char *url, const char *method)
{
    static char version[32];
    uint32_t    number = hf_version();
    int64_t     lease_ms = strcmp(method, "defaults") == 0 ? 0 : LEASE_MS;
    hf_error    err;

    for (int i = 1; hf_open(&client, url, HF_CLIENT_OPTIONS(.watchdog_ms = lease_ms), &err) != HF_OK; i++)
        if (err.status != HF_EUNREACHABLE || i == TRIES)
            agent_fail("open", err.text);
    snprintf(version, sizeof version, "%u.%u.%u", number >> 16, number >> 8 & 255, number & 255);
    return version;
}

bool orders_pair(const char *name, int wait_ms)
{
    hf_lock *lock = NULL;
    hf_error err;
    bool     ok = hf_mutex(&lock, client, name, NULL, &err) == HF_OK && hf_acquire(lock, wait_ms, NULL, &err) == HF_OK;

    if (ok) {
        orders_work();
        ok = hf_release(lock, &err) == HF_OK;
    }
    if (!ok)
        fprintf(stderr, "%s\n", err.text);
    hf_free(lock);
    return ok;
}

static hf_lock *hold_new_name(void)
{
    static int number;
    char       name[64];
    hf_lock   *lock;
    hf_error   err;

    snprintf(name, sizeof name, "held-%d-%d", (int)getpid(), number++);
    if (hf_mutex(&lock, client, name, NULL, &err) != HF_OK)
        agent_fail("hold", err.text);
    for (int i = 1; hf_acquire(lock, WAIT_MS, NULL, &err) != HF_OK; i++)
        if (i == TRIES)
            agent_fail("hold", err.text);
    return lock;
}

/* Replaces the locks that are lost, so that each measurement begins with all of them. */
void orders_begin(void)
{
    for (int i = 0; i < HELD; i++) {
        if (held[i] == NULL || hf_left(held[i]) == 0) {
            hf_free(held[i]);
            held[i] = hold_new_name();
        }
    }
}

int orders_end(void)
{
    int lost = 0;

    for (int i = 0; i < HELD; i++)
        lost += hf_left(held[i]) == 0;
    return lost;
}
