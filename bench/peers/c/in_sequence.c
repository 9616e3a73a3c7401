/* SPDX-License-Identifier: MIT */
/* What Redlock would cost if it asked its servers one by one: a Holdfast mutex on each server of a redlock:// URL. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <holdfast.h>

#include "agent.h"

#define SERVERS 5

struct owner {
    hf_lock *locks[SERVERS];
};

static hf_client *clients[SERVERS];
static hf_error   err;

static void must(int status, const char *what)
{
    if (status != HF_OK)
        agent_fail(what, err.text);
}

static const char *version(void)
{
    return "-";
}

static void open_client(const char *url)
{
    const char *host = url + strlen("redlock://");

    for (int i = 0; i < SERVERS; i++) {
        char one[80];
        int  length = (int)strcspn(host, ",?");
        snprintf(one, sizeof one, "redis://%.*s", length, host);
        must(hf_open(&clients[i], one, NULL, &err), "open");
        host += length + (host[length] == ',');
    }
}

static owner *owner_new(const char *name)
{
    owner *o = calloc(1, sizeof *o);

    for (int i = 0; i < SERVERS; i++)
        must(hf_mutex(&o->locks[i], clients[i], name, NULL, &err), "lock");
    return o;
}

static void acquire(owner *o)
{
    for (int i = 0; i < SERVERS; i++)
        must(hf_acquire(o->locks[i], HF_NOWAIT, NULL, &err), "acquire");
}

static void release(owner *o)
{
    for (int i = 0; i < SERVERS; i++)
        must(hf_release(o->locks[i], &err), "release");
}

static void owner_free(owner *o)
{
    for (int i = 0; i < SERVERS; i++)
        hf_free(o->locks[i]);
    free(o);
}

const library agent_library = {version, open_client, owner_new, acquire, release, owner_free, false};
