/* SPDX-License-Identifier: MIT */
/* See session.h. */
#include "session.h"
#include "core/client.h"
#include "lib/apitest.h"
#include "lib/zkraw.h"
#include "stores/zookeeper/session/claim.h"

static clientid_t id_of(hf_client *client)
{
    hf__zk    *zk = (hf__zk *)client->store;
    clientid_t id;

    pthread_mutex_lock(&zk->mutex);
    while (zk->handle == NULL) { /* the session thread is replacing it */
        pthread_mutex_unlock(&zk->mutex);
        sleep_ms(1);
        pthread_mutex_lock(&zk->mutex);
    }
    id = *hf__zk_c.zoo_client_id(zk->handle);
    pthread_mutex_unlock(&zk->mutex);
    return id;
}

int64_t raw_session_of(hf_client *client)
{
    return id_of(client).client_id;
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

/* A second handle takes the session over and closes it. The client may take it back first, so this repeats until the
 * session is gone. */
int64_t raw_expire(hf_client *client, int port)
{
    clientid_t id = id_of(client);
    zhandle_t *twin;

    for (int i = 0; i < 50; i++) {
        twin = raw_open(port, 60000, &id);
        if (twin == NULL)
            return i > 0 ? id.client_id : 0;
        zookeeper_close(twin);
    }
    return 0;
}
