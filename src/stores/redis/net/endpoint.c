/* SPDX-License-Identifier: MIT */
/* The addresses of a server. See endpoint.h. */
#include "stores/redis/net/endpoint.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/time/clock.h"

hf__hosts *hf__hosts_new(const hf__host_port *list, size_t count)
{
    hf__hosts *hosts = calloc(1, sizeof *hosts + count * sizeof list[0]);

    if (hosts == NULL)
        return NULL;
    atomic_init(&hosts->refs, 1);
    hosts->count = count;
    for (size_t i = 0; i < count; i++) {
        hosts->list[i].name = strdup(list[i].name);
        hosts->list[i].port = strdup(list[i].port);
        if (hosts->list[i].name == NULL || hosts->list[i].port == NULL) {
            hf__hosts_unref(hosts);
            return NULL;
        }
    }
    return hosts;
}

void hf__hosts_unref(hf__hosts *hosts)
{
    if (hosts == NULL || atomic_fetch_sub(&hosts->refs, 1) > 1)
        return;
    for (size_t i = 0; i < hosts->count; i++) {
        free(hosts->list[i].name);
        free(hosts->list[i].port);
    }
    free(hosts);
}

bool hf__endpoint_init(hf__endpoint *endpoint, const hf__host_port *list, size_t count)
{
    memset(endpoint, 0, sizeof *endpoint);
    endpoint->hosts = hf__hosts_new(list, count);
    if (endpoint->hosts == NULL)
        return false;
    pthread_mutex_init(&endpoint->mutex, NULL);
    return true;
}

void hf__endpoint_finish(hf__endpoint *endpoint)
{
    hf__hosts_unref(endpoint->hosts);
    endpoint->hosts = NULL;
    pthread_mutex_destroy(&endpoint->mutex);
}

hf__hosts *hf__endpoint_hosts(hf__endpoint *endpoint)
{
    hf__hosts *hosts;

    pthread_mutex_lock(&endpoint->mutex);
    hosts = endpoint->hosts;
    atomic_fetch_add(&hosts->refs, 1);
    pthread_mutex_unlock(&endpoint->mutex);
    return hosts;
}

void hf__endpoint_set(hf__endpoint *endpoint, hf__hosts *hosts)
{
    hf__hosts *before;

    pthread_mutex_lock(&endpoint->mutex);
    before = endpoint->hosts;
    endpoint->hosts = hosts;
    endpoint->run_id[0] = '\0'; /* a failover is no restart */
    pthread_mutex_unlock(&endpoint->mutex);
    hf__hosts_unref(before);
}

void hf__replicas_note(hf__replicas *replicas, const hf__census *census)
{
    atomic_store(&replicas->are_connected, census->connected > 0);
    atomic_store(&replicas->awaited, hf__census_awaited(census));
}

/* The uptime is a difference of whole seconds, which is up to a second too high. */
void hf__endpoint_note_server(hf__endpoint *endpoint, const hf__server_info *info)
{
    if (!info->replicas.is_known)
        atomic_store(&endpoint->replicas.are_hidden, true);
    pthread_mutex_lock(&endpoint->mutex);
    if (info->run_id[0] != '\0' && strcmp(info->run_id, endpoint->run_id) != 0) {
        if (endpoint->run_id[0] != '\0')
            atomic_store(&endpoint->restarted_us, hf__now_us() - MAX(info->uptime_s - 1, 0) * HF_US_PER_S);
        atomic_store(&endpoint->replicas.confirmed_offset, 0);
        hf__replicas_note(&endpoint->replicas, &info->replicas);
        memcpy(endpoint->run_id, info->run_id, sizeof endpoint->run_id);
    }
    pthread_mutex_unlock(&endpoint->mutex);
}

void hf__endpoint_set_stale(hf__endpoint *endpoint, const hf__hosts *hosts)
{
    if (endpoint->on_stale != NULL)
        endpoint->on_stale(endpoint->arg, hosts);
}
