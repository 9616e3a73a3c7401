/* SPDX-License-Identifier: MIT */
#include "lib/ttl_watch.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/timing.h"

struct ttl_watch {
    pthread_t     thread;
    atomic_bool   ending;
    redis_server *of;
    int64_t       looks, endless;
    char          first[256];
};

/* Finds locks (hashes) and readers' keys that have no expiry. Other keys may have none by design. */
static const char look_script[] = "local found = {}\n"
                                  "for _, key in ipairs(redis.call('keys', '*')) do\n"
                                  "  local hash = redis.call('type', key).ok == 'hash'\n"
                                  "  if hash or string.find(key, 'rwlock_timeout', 1, true) then\n"
                                  "    if redis.call('pttl', key) == -1 then found[#found + 1] = key end\n"
                                  "  end\n"
                                  "end\n"
                                  "return found\n";

static void ttl_look(ttl_watch *w)
{
    redisReply *reply = redis_query(w->of, "EVAL %s 0", look_script);

    if (reply && reply->type == REDIS_REPLY_ARRAY) {
        w->looks++;
        w->endless += (int64_t)reply->elements;
        if (reply->elements > 0 && w->first[0] == '\0')
            snprintf(w->first, sizeof(w->first), "%s", reply->element[0]->str);
    }
    if (reply)
        freeReplyObject(reply);
}

static void *ttl_run(void *arg)
{
    ttl_watch *w = arg;

    while (!atomic_load(&w->ending)) {
        ttl_look(w);
        timing_sleep_ms(5);
    }
    return NULL;
}

ttl_watch *ttl_watch_begin(redis_server *of)
{
    ttl_watch *w = calloc(1, sizeof(*w));

    if (!w)
        exit(3);
    w->of = of;
    if (pthread_create(&w->thread, NULL, ttl_run, w) != 0)
        exit(3);
    return w;
}

int64_t ttl_watch_end(ttl_watch *w, int64_t *looks, char *first, size_t size)
{
    atomic_store(&w->ending, true);
    pthread_join(w->thread, NULL);
    int64_t endless = w->endless;
    if (looks)
        *looks = w->looks;
    if (first)
        snprintf(first, size, "%s", w->first);
    free(w);
    return endless;
}
