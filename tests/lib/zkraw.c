/* SPDX-License-Identifier: MIT */
#include "lib/zkraw.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PATIENCE_MS 30000

static void nothing(zhandle_t *handle, int type, int state, const char *path, void *context)
{
    (void)handle;
    (void)type;
    (void)state;
    (void)path;
    (void)context;
}

zhandle_t *raw_open_at(const char *hosts, int session_ms, const clientid_t *id, int wait_ms, int *state)
{
    zhandle_t *raw = zookeeper_init(hosts, nothing, session_ms, id, NULL, ZOO_NO_LOG_CLIENTENV);

    *state = 0;
    for (int i = 0; raw != NULL && i < wait_ms; i++) {
        *state = zoo_state(raw);
        if (*state == ZOO_CONNECTED_STATE)
            return raw;
        if (*state == ZOO_EXPIRED_SESSION_STATE)
            break;
        usleep(1000);
    }
    if (raw != NULL)
        zookeeper_close(raw);
    return NULL;
}

zhandle_t *raw_open(int port, int session_ms, const clientid_t *id)
{
    char hosts[40];
    int  state;

    snprintf(hosts, sizeof hosts, "127.0.0.1:%d", port);
    return raw_open_at(hosts, session_ms, id, 20000, &state);
}

int raw_count(zhandle_t *raw, const char *path, char *first, size_t size)
{
    struct String_vector names;
    const char          *lowest = NULL;
    int                  count;

    if (zoo_get_children(raw, path, 0, &names) != ZOK)
        return -1;
    count = names.count;
    for (int i = 0; i < count; i++) {
        const char *name = names.data[i];
        size_t      len = strlen(name);
        if (len >= 10 && (lowest == NULL || strcmp(name + len - 10, lowest + strlen(lowest) - 10) < 0))
            lowest = name;
    }
    if (first != NULL)
        snprintf(first, size, "%s/%s", path, lowest != NULL ? lowest : "");
    deallocate_String_vector(&names);
    return count;
}

bool raw_await_count(zhandle_t *raw, const char *path, int count)
{
    int seen = -2;

    for (int i = 0; i < PATIENCE_MS / 20; i++) {
        seen = raw_count(raw, path, NULL, 0);
        if (seen == count || (seen == -1 && count == 0))
            return true;
        usleep(20000);
    }
    fprintf(stderr, "%s: %d children, not %d\n", path, seen, count);
    return false;
}

int64_t raw_owner(zhandle_t *raw, const char *path, int64_t *czxid)
{
    struct Stat stat;

    if (zoo_exists(raw, path, 0, &stat) != ZOK)
        return -1;
    if (czxid != NULL)
        *czxid = stat.czxid;
    return stat.ephemeralOwner;
}
