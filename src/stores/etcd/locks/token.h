/* SPDX-License-Identifier: MIT */
/* Detached claims (contracts 19 and 20). Such a claim has a lease of its own, and clients find it by its id. */
#ifndef HF_ETCD_LOCKS_TOKEN_H
#define HF_ETCD_LOCKS_TOKEN_H

#include "stores/etcd/session/claim.h"

[[nodiscard]] int hf__etcd_detach(hf__etcd_op *op, hf_request *request);
[[nodiscard]] int hf__etcd_attach(hf__etcd_op *op, hf_request *request);
[[nodiscard]] int hf__etcd_token_renew(hf__etcd_op *op, hf_renewal *renewal);

/* Makes a local claim for a release, which the caller must finish and return. *claim is NULL if the grant has ended. */
[[nodiscard]] int hf__etcd_token_adopt(hf__etcd_op *op, const hf_claim *requested, hf__etcd_claim **claim);

#endif
