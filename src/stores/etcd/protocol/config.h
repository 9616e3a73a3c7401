/* SPDX-License-Identifier: MIT */
/* The settings in an etcd: or etcds: URL. docs/stores/etcd.md describes them. */
#ifndef HF_ETCD_PROTOCOL_CONFIG_H
#define HF_ETCD_PROTOCOL_CONFIG_H

#include "base/url/host_list.h"
#include "base/url/login.h"
#include "base/url/tls_config.h"
#include "stores/etcd/protocol/layout.h"

#define HF__ETCD_HOSTS_MAX 16

typedef struct hf__etcd_config {
    hf__host_port *hosts;
    size_t         host_count;
    char           folder[HF__ETCD_FOLDER_MAX + 2]; /* empty, or ends with '/' */
    int64_t        session_ms;
    hf__login      login;
    hf__tls_config tls;
} hf__etcd_config;

/* *config must be zeroed. Call hf__etcd_config_finish() after a failure too. */
[[nodiscard]] int hf__etcd_config_read(hf__etcd_config *config, const hf_url *url, int64_t watchdog_ms, hf_error *err);
void              hf__etcd_config_finish(hf__etcd_config *config);

#endif
