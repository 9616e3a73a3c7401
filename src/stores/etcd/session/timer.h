/* SPDX-License-Identifier: MIT */
/* The work that no request causes: keepalives, and the deletion of expired claims. */
#ifndef HF_ETCD_SESSION_TIMER_H
#define HF_ETCD_SESSION_TIMER_H

#include "stores/etcd/session/state.h"

/* The step function of etcd->timer. It blocks during its calls. */
int64_t hf__etcd_timer_step(void *etcd);

/* Revokes the session's lease, which deletes the client's remaining claims. It waits for a quarter of the server
 * timeout at most. */
void hf__etcd_sign_off(hf__etcd *etcd);

#endif
