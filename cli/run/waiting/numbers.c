/* SPDX-License-Identifier: MIT */
/* The companions of a run's permits. wait.c acquires them. */
#include "run/waiting/numbers.h"

#include <poll.h>
#include <stdio.h>

struct releases {
    int  pending;
    bool lost;
};

int64_t numbers_left_ms(const struct numbers *numbers, hf_lock *lock)
{
    int64_t shortest_ms = hf_left(lock);

    for (int i = 0; i < numbers->count; i++) {
        int64_t left_ms = hf_left(numbers->companions[i]);
        if (left_ms < shortest_ms)
            shortest_ms = left_ms;
    }
    return shortest_ms;
}

void numbers_format(const struct numbers *numbers, char *text, size_t size)
{
    size_t used = (size_t)snprintf(text, size, "HOLDFAST_PERMIT=");

    for (int i = 0; i < numbers->count && used < size; i++)
        used += (size_t)snprintf(text + used, size - used, "%s%d", i > 0 ? "," : "", numbers->values[i]);
}

static void on_released(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    struct releases *releases = arg;

    (void)lock, (void)grant, (void)err;
    releases->pending--;
    releases->lost = releases->lost || status == HF_LOST;
}

bool numbers_release(struct numbers *numbers, hf_client *client)
{
    struct releases releases = {0};

    for (int i = 0; i < numbers->count; i++)
        releases.pending += hf_release_start(numbers->companions[i], on_released, &releases) == HF_OK;
    while (releases.pending > 0) {
        poll(&(struct pollfd){hf_fd(client), POLLIN, 0}, 1, -1);
        hf_dispatch(client);
    }
    while (numbers->count > 0)
        hf_free(numbers->companions[--numbers->count]);
    return !releases.lost;
}
