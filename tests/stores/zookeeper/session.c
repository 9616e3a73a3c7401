/* SPDX-License-Identifier: MIT */
/* See session.h. */
#include "session.h"

#include <string.h>

#include "core/client/client.h"
#include "lib/apitest.h"
#include "stores/zookeeper/session/claim.h"
#include "stores/zookeeper/session/operation.h"

int64_t raw_session_key(hf_client *client, char password[16])
{
    hf__zk            *zk = (hf__zk *)client->store;
    hf__zk_session_key key = {0};

    for (int64_t until_ms = now_ms() + 20000; now_ms() < until_ms; sleep_ms(1)) {
        pthread_mutex_lock(&zk->mutex);
        key = zk->key;
        pthread_mutex_unlock(&zk->mutex);
        if (key.id != 0)
            break;
    }
    memcpy(password, key.password, sizeof key.password);
    return key.id;
}

int64_t raw_session_of(hf_client *client)
{
    char password[16];

    return raw_session_key(client, password);
}

int64_t raw_session_of_grant(hf_client *client)
{
    hf__zk *zk = (hf__zk *)client->store;
    int64_t session = 0;

    pthread_mutex_lock(&zk->mutex);
    for (const hf__zk_claim *claim = zk->claims; claim != NULL; claim = claim->hh.next)
        if (claim->held)
            session = claim->session;
    pthread_mutex_unlock(&zk->mutex);
    return session;
}

bool is_trip_of_a_claim(const hf__zk_op *op)
{
    return op->count > 0 && op->claim != NULL;
}
