/* SPDX-License-Identifier: MIT */
/* Facts about a member that no gRPC call reports. The client port also serves HTTP/1, on a new connection. */
#ifndef HF_ETCD_NET_HTTP_H
#define HF_ETCD_NET_HTTP_H

#include "stores/etcd/net/channel.h"

#define HF__ETCD_HTTP_TRIPS 4 /* the most round trips of a request, with TCP and TLS */

/* These ask the channel's current host, and return 0 after any failure. The date is in whole seconds since 1970. */
int64_t hf__etcd_date(hf__etcd_channel *channel, int64_t until_us);
int64_t hf__etcd_quota(hf__etcd_channel *channel, int64_t until_us); /* of the database, in bytes */

#endif
