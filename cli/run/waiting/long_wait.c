/* SPDX-License-Identifier: MIT */
/* Each search comes three times as late as the one before. */
#include "run/waiting/long_wait.h"

#include <sys/param.h>

#include "common/clock.h"
#include "common/companion.h"
#include "common/deadlock.h"

#define ANNOUNCE_US INT64_C(2000000)
#define FIRST_SEARCH_US INT64_C(10000000)
#define PAUSE_MAX_US INT64_C(3600000000)
#define SEARCH_MAX_US 2000000 /* a grant that comes meanwhile waits for the search */

void long_wait_begin(struct long_wait *wait, hf_client *client, const struct run_options *options)
{
    *wait = (struct long_wait){.client = client, .options = options, .began_us = clock_now_us()};
    wait->search_us = options->quiet ? INT64_MAX : wait->began_us + FIRST_SEARCH_US;
}

/* A failure only hides a cycle. */
static void announce(struct long_wait *wait)
{
    char name[HF_NAME_MAX + 1];

    wait->announced = true;
    wait->outer_count = nested_outer_runs(wait->outer);
    for (size_t i = 0; i < wait->outer_count; i++)
        if (hf_mutex(&wait->companions[i], wait->client,
                     companion_name(wait->options->name, COMPANION_INSIDE, wait->outer[i].pid, name),
                     HF_OPTIONS(.owner = HF_OWNER_HANDLE, .derived = 1), NULL) == HF_OK)
            hf_acquire(wait->companions[i], HF_NOWAIT, NULL, NULL);
}

char *long_wait_tick(struct long_wait *wait)
{
    int64_t now_us = clock_now_us(), waited_us = now_us - wait->began_us;
    char   *text = NULL;

    if (!wait->announced && waited_us >= ANNOUNCE_US)
        announce(wait);
    if (now_us < wait->search_us)
        return NULL;
    for (size_t i = 0; i < wait->outer_count && text == NULL; i++)
        text = deadlock_find_pair(wait->client, wait->options->name, wait->outer[i].name, now_us + SEARCH_MAX_US);
    wait->search_us = text != NULL ? INT64_MAX : now_us + MIN(2 * waited_us, PAUSE_MAX_US);
    return text;
}

void long_wait_end(struct long_wait *wait)
{
    for (size_t i = 0; i < NESTED_OUTER_MAX; i++)
        hf_free(wait->companions[i]);
}
