/* SPDX-License-Identifier: MIT */
/* The least that a lock costs on a database: an INSERT and a DELETE, with autocommit. It cannot wait. */
#include <stdlib.h>
#include <string.h>

#include "agent.h"
#include "by_hand.h"

static connection *database;

static void open_client(const char *url)
{
    database = by_hand_connect(url);
}

static owner *owner_new(const char *name)
{
    return (owner *)strdup(name);
}

static void acquire(owner *o)
{
    if (!by_hand_run(database, ROW_INSERT, (char *)o))
        agent_fail("INSERT", (char *)o);
}

static void release(owner *o)
{
    if (!by_hand_run(database, ROW_DELETE, (char *)o))
        agent_fail("DELETE", (char *)o);
}

static void owner_free(owner *o)
{
    free(o);
}

const library agent_library = {by_hand_version, open_client, owner_new, acquire, release, owner_free, false};
