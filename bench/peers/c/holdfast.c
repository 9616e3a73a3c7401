/* SPDX-License-Identifier: MIT */
/* Holdfast with its defaults: a mutex that is renewed automatically. */
#include <stdio.h>

#include <holdfast.h>

#include "agent.h"

static hf_client *client;

static void must(int status, const hf_error *err, const char *what)
{
    if (status != HF_OK)
        agent_fail(what, err->text);
}

static const char *version(void)
{
    static char text[32];
    uint32_t    number = hf_version();

    snprintf(text, sizeof text, "%u.%u.%u", number >> 16, number >> 8 & 255, number & 255);
    return text;
}

static void open_client(const char *url)
{
    hf_error err;

    /* The server refuses an attempt after this timeout, and ../replay.py sends attempts again later. */
    must(hf_open(&client, url, HF_CLIENT_OPTIONS(.server_timeout_ms = 60000), &err), &err, "open");
}

static owner *owner_new(const char *name)
{
    hf_lock *lock;
    hf_error err;

    must(hf_mutex(&lock, client, name, NULL, &err), &err, "lock");
    return (owner *)lock;
}

static void acquire(owner *o)
{
    hf_error err;

    must(hf_acquire((hf_lock *)o, HF_FOREVER, NULL, &err), &err, "acquire");
}

static void release(owner *o)
{
    hf_error err;

    must(hf_release((hf_lock *)o, &err), &err, "release");
}

static void owner_free(owner *o)
{
    hf_free((hf_lock *)o);
}

const library agent_library = {version, open_client, owner_new, acquire, release, owner_free, true};
