/* SPDX-License-Identifier: MIT */
/* See deletes.h. A group lives on the stack of its first member, which sends it. */
#include "stores/etcd/session/deletes.h"

#include <sys/param.h>
#include <time.h>

#include "stores/etcd/net/errors.h"

#define ALONE_MAX 16 /* deletes in flight before groups form */
#define MEMBERS_MAX 64
#define GATHER_NS 1000000

typedef struct member {
    hf__etcd_op   *op;
    const char    *key;
    pthread_cond_t wake;
    bool           returned; /* the group has ended, and has set the next two */
    bool           settled, deleted;
} member;

typedef struct hf__etcd_delete_group {
    member *members[MEMBERS_MAX];
    size_t  count;
} group;

/* ---- The first member -------------------------------------------------------------------------------------------- */

/* The other members' threads wait, so their operations may be used here. etcd may execute a transaction and
 * then answer that its database is full. */
static void send_group(hf__etcd *etcd, const group *g)
{
    hf_error    err;
    hf__etcd_op op = hf__etcd_op_make(etcd, g->members[0]->op->call.deadline_us, &err);
    hf__bytes   reply;
    int         status;

    for (size_t i = 0; i < g->count; i++)
        hf__etcd_delete(&op.call.request, HF__THEN, g->members[i]->key);
    status = hf__etcd_commit(&op);
    if (status != HF_OK && hf__etcd_too_many_ops(&err))
        atomic_store(&etcd->batch_size, MAX(g->count / 2, 1));
    reply = op.call.reply;
    for (size_t i = 0; i < g->count; i++) {
        g->members[i]->op->call.in_doubt |= op.call.in_doubt || status == HF_EEXHAUSTED;
        g->members[i]->settled = status == HF_OK;
        g->members[i]->deleted = hf__etcd_next_deleted(&reply);
    }
    hf__etcd_op_finish(&op);
}

/* This and the next run under the client's mutex, and unlock it while they wait. */
static void lead(hf__etcd *etcd, member *self)
{
    group g = {.members = {self}, .count = 1};

    etcd->gathering = &g;
    pthread_mutex_unlock(&etcd->mutex);
    nanosleep(&(struct timespec){.tv_nsec = GATHER_NS}, NULL);
    pthread_mutex_lock(&etcd->mutex);
    if (etcd->gathering == &g)
        etcd->gathering = NULL;
    if (g.count == 1)
        return;
    pthread_mutex_unlock(&etcd->mutex);
    send_group(etcd, &g);
    pthread_mutex_lock(&etcd->mutex);
    for (size_t i = 1; i < g.count; i++) {
        g.members[i]->returned = true;
        pthread_cond_signal(&g.members[i]->wake);
    }
}

/* ---- The others -------------------------------------------------------------------------------------------------- */

/* The group ends by its first member's deadline, so a delete with an earlier one stays out. */
static void join(hf__etcd *etcd, group *g, member *self)
{
    if (self->op->call.deadline_us < g->members[0]->op->call.deadline_us)
        return;
    g->members[g->count++] = self;
    if (g->count >= MIN(MEMBERS_MAX, atomic_load(&etcd->batch_size)))
        etcd->gathering = NULL;
    pthread_cond_init(&self->wake, NULL);
    while (!self->returned)
        pthread_cond_wait(&self->wake, &etcd->mutex);
    pthread_cond_destroy(&self->wake);
}

int hf__etcd_delete_key(hf__etcd_op *op, const char *key, bool *deleted)
{
    hf__etcd *etcd = op->etcd;
    member    self = {.op = op, .key = key};
    int       status = HF_OK;

    if (atomic_fetch_add(&etcd->deletes, 1) >= ALONE_MAX) {
        pthread_mutex_lock(&etcd->mutex);
        if (etcd->gathering != NULL)
            join(etcd, etcd->gathering, &self);
        else
            lead(etcd, &self);
        pthread_mutex_unlock(&etcd->mutex);
    }
    *deleted = self.deleted;
    if (!self.settled)
        status = hf__etcd_delete_alone(op, key, deleted);
    atomic_fetch_sub(&etcd->deletes, 1);
    return status;
}
