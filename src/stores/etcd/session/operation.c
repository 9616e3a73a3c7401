/* SPDX-License-Identifier: MIT */
/* See operation.h. */
#include "stores/etcd/session/operation.h"

#include "base/error.h"
#include "base/time/clock.h"

enum { DELETE_KEY = 1, DELETE_COUNT = 2 };

hf__etcd_op hf__etcd_op_make(hf__etcd *etcd, int64_t deadline_us, hf_error *err)
{
    return (hf__etcd_op){.etcd = etcd, .begun_us = hf__now_us(), .call = {.deadline_us = deadline_us, .err = err}};
}

void hf__etcd_op_finish(hf__etcd_op *op)
{
    hf__etcd_call_finish(&op->call);
    hf__etcd_queue_finish(&op->queue);
}

void hf__etcd_op_be_patient(hf__etcd_op *op, size_t replies)
{
    op->call.patience_ms = op->etcd->env->server_timeout_ms;
    op->call.extensions = replies;
}

int hf__etcd_no_memory(hf__etcd_op *op)
{
    return hf__fail(op->call.err, HF_EEXHAUSTED, "out of memory for a request");
}

int hf__etcd_blocked(hf__etcd_op *op)
{
    const hf__host_port *host = op->etcd->config.hosts;

    return hf__fail(op->call.err, HF_EUNREACHABLE, "the etcd cluster of %s:%s has not answered an earlier request",
                    host->name, host->port);
}

/* These calls are linearizable, so a lower revision means that the cluster was restored. Released claims may then be
 * back on the session's lease. The client abandons that lease, which ends its grants and lets those claims expire. */
static int call_kv(hf__etcd_op *op, const char *method)
{
    hf__etcd *etcd = op->etcd;
    int64_t   before, revision;
    int       status;

    pthread_mutex_lock(&etcd->mutex);
    before = etcd->revision;
    pthread_mutex_unlock(&etcd->mutex);
    status = hf__etcd_channel_call(&etcd->channel, method, &op->call);
    if (status != HF_OK)
        return status;
    op->term = hf__etcd_term(op->call.reply);
    revision = hf__etcd_revision(op->call.reply);
    pthread_mutex_lock(&etcd->mutex);
    if (revision < before)
        etcd->session = (hf__etcd_session){0};
    if (revision < before || revision > etcd->revision)
        etcd->revision = revision;
    pthread_mutex_unlock(&etcd->mutex);
    return HF_OK;
}

int hf__etcd_commit(hf__etcd_op *op)
{
    return call_kv(op, HF__ETCD_METHOD("KV/Txn"));
}

int hf__etcd_delete_alone(hf__etcd_op *op, const char *key, bool *deleted)
{
    int status;

    hf__pb_add_bytes(&op->call.request, DELETE_KEY, hf__bytes_of(key));
    status = call_kv(op, HF__ETCD_METHOD("KV/DeleteRange"));
    *deleted = hf__pb_int(op->call.reply, DELETE_COUNT) > 0;
    return status;
}

int hf__etcd_delete_unchanged(hf__etcd_op *op, const char *key, int64_t modified)
{
    hf__etcd_if_modified(&op->call.request, key, modified);
    hf__etcd_delete(&op->call.request, HF__THEN, key);
    return hf__etcd_commit(op);
}

int hf__etcd_fetch_queue(hf__etcd_op *op, const char *name)
{
    hf__etcd_key key;
    const char  *prefix = hf__etcd_claim_key(&key, op->etcd->config.folder, name, "");
    int          status;

    hf__etcd_get_range(&op->call.request, HF__THEN, &(hf__etcd_range){.prefix = prefix});
    if ((status = hf__etcd_commit(op)) != HF_OK)
        return status;
    return hf__etcd_queue_read(&op->queue, hf__etcd_next_range(&op->call.reply), prefix) ? HF_OK
                                                                                         : hf__etcd_no_memory(op);
}
