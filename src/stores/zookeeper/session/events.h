/* SPDX-License-Identifier: MIT */
/* Handles the C client's session events: connected, disconnected, expired, authentication failed. Never blocks. */
#ifndef HF_ZOOKEEPER_SESSION_EVENTS_H
#define HF_ZOOKEEPER_SESSION_EVENTS_H

#include "stores/zookeeper/net/c_client.h"

/* The watcher for zookeeper_init2(). `context` is the store. */
void hf__zk_session_event(zhandle_t *handle, int type, int state, const char *path, void *context);

#endif
