/* SPDX-License-Identifier: MIT */
/* hf_open() and hf_close(): the order in which the store and the client's threads start and stop. */
#include "api/open.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <utlist.h>

#include "api/store_file.h"
#include "base/error.h"
#include "base/id.h"
#include "base/io/file.h"
#include "base/options.h"
#include "base/os/system.h"
#include "base/threads/fork.h"
#include "base/threads/loop.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "base/url/url.h"
#include "base/url/url_options.h"
#include "base/url/url_paste.h"
#include "core/client/callbacks.h"
#include "core/client/client.h"
#include "core/client/schedule.h"
#include "core/client/waiters.h"
#include "core/drivers/renewer.h"
#include "core/drivers/worker.h"
#include "core/grants/forced_claim.h"
#include "core/grants/held_grant.h"
#include "core/grants/pending_release.h"
#include "core/machines/acquire.h"
#include "core/machines/release.h"
#include "core/stores.h"
#include "core/values/stamp.h"

#define WATCHDOG_MS 30000
#define SERVER_TIMEOUT_MS 2000
#define TIMEOUT_MIN_MS 10
#define TIMEOUT_MAX_MS 600000

uint32_t hf_version(void)
{
    return HF_VERSION;
}

static void core_post(void *core, const char *name, size_t name_len)
{
    hf_client *client = core;

    hf__client_lock(client);
    hf__waiters_post(&client->waiters, name, name_len);
    hf__client_unlock(client);
}

static void core_post_claim(void *core, const hf_id *claim)
{
    hf_client *client = core;

    hf__client_lock(client);
    if (!hf__waiters_post_claim(&client->waiters, claim))
        hf__held_grant_notify(client, claim, hf__now_us());
    hf__client_unlock(client);
}

static void core_set_life_fd(void *core, int fd)
{
    ((hf_client *)core)->life_fd = hf__inherited_fd_of(fd);
}

static void core_set_life_path(void *core, const char *path)
{
    ((hf_client *)core)->life_path = path;
}

static int check_options(const hf_client_options *options, hf_error *err)
{
    if (options->watchdog_ms != 0 && (options->watchdog_ms < HF_LEASE_MIN_MS || options->watchdog_ms > HF_LEASE_MAX_MS))
        return hf__fail(err, HF_EINVALID,
                        "a watchdog's lease of %" PRId64 " ms is out of range: %" PRId64 " to %" PRId64,
                        options->watchdog_ms, HF_LEASE_MIN_MS, HF_LEASE_MAX_MS);
    if (options->server_timeout_ms != 0 &&
        (options->server_timeout_ms < TIMEOUT_MIN_MS || options->server_timeout_ms > TIMEOUT_MAX_MS))
        return hf__fail(err, HF_EINVALID, "a server timeout of %" PRId64 " ms is out of range: %d to %d",
                        options->server_timeout_ms, TIMEOUT_MIN_MS, TIMEOUT_MAX_MS);
    if (options->pid < 0 || options->pid > INT32_MAX)
        return hf__fail(err, HF_EINVALID, "%" PRId64 " is not a process id", options->pid);
    if (options->grace_ms < 0)
        return hf__fail(err, HF_EINVALID, "a grace of %" PRId64 " ms is negative", options->grace_ms);
    return HF_OK;
}

static int check_shared(const hf_url *url, hf_error *err)
{
    if (strcmp(url->scheme, "sqlite") != 0 && strcmp(url->scheme, "memory") != 0)
        return HF_OK;
    return hf__fail(err, HF_EUNSUPPORTED,
                    "the store %s: excludes no other machine, but a shared store is required; pass a server's URL, or "
                    "put it into HOLDFAST_STORE or /etc/holdfast/store",
                    url->scheme);
}

/* Removes server-timeout= from the URL. It applies unless the program has chosen a time. */
static int take_server_timeout(hf_client *client, hf_url *url, hf_error *err)
{
    static const hf__url_option table[] = {
        {"server-timeout", HF__OPTION_TIME, .min = TIMEOUT_MIN_MS, .max = TIMEOUT_MAX_MS}, {NULL}};
    int64_t                timeout_ms = client->server_timeout_ms;
    const hf__option_group groups[] = {{table, &timeout_ms, NULL}, {hf__other_options, NULL, NULL}, {NULL}};
    int                    status = hf__url_options_read(url, groups, err);

    for (size_t i = url->param_count; i > 0; i--)
        if (hf__url_option_find(table, &url->params[i - 1]) != NULL)
            hf__url_remove_param(url, url->params[i - 1].key);
    if (!client->has_own_timeout)
        client->server_timeout_ms = client->env.server_timeout_ms = timeout_ms;
    return status;
}

static void fill_client_info(hf_holder *info, const hf_client_options *options)
{
    const char *program = options->program != NULL ? options->program : hf__os_program_name();

    if (gethostname(info->host, sizeof info->host - 1) != 0)
        info->host[0] = '\0';
    strncpy(info->program, program, sizeof info->program - 1);
    if (options->note != NULL)
        strncpy(info->note, options->note, sizeof info->note - 1);
    info->pid = options->pid != 0 ? options->pid : getpid();
}

static hf_client *client_new(const hf_client_options *options, bool manual)
{
    hf_client *client = calloc(1, sizeof *client);

    if (client == NULL)
        return NULL;
    pthread_mutex_init(&client->mutex, NULL);
    hf__cond_init(&client->idle);
    client->refs = 1;
    client->close_by_us = HF_NEVER_US;
    client->manual = manual;
    client->watchdog_ms = options->watchdog_ms != 0 ? options->watchdog_ms : WATCHDOG_MS;
    client->server_timeout_ms = options->server_timeout_ms != 0 ? options->server_timeout_ms : SERVER_TIMEOUT_MS;
    client->has_own_timeout = options->server_timeout_ms != 0;
    client->grace_ms = options->grace_ms;
    fill_client_info(&client->info, options);
    client->env = (hf_store_env){
        .core = client,
        .post = core_post,
        .post_claim = core_post_claim,
        .set_life_fd = core_set_life_fd,
        .set_life_path = core_set_life_path,
        .host = client->info.host,
        .program = client->info.program,
        .note = client->info.note,
        .pid = client->info.pid,
        .server_timeout_ms = client->server_timeout_ms,
        .watchdog_ms = client->watchdog_ms,
        .renew_ms = hf__client_renew_ms(client, client->watchdog_ms),
    };
    client->guard = hf__fork_guard_new();
    if (client->guard == NULL || !hf__id_random(&client->env.client)) {
        hf__client_free(client);
        return NULL;
    }
    return client;
}

/* Returns a copy of the URL that names the epoch, or NULL if out of memory. */
static char *with_epoch(const char *url, int64_t epoch)
{
    char *copy;

    if (epoch == 0 || strstr(url, "?epoch=") != NULL || strstr(url, "&epoch=") != NULL)
        return strdup(url);
    return asprintf(&copy, "%s%cepoch=%" PRId64, url, strchr(url, '?') != NULL ? '&' : '?', epoch) < 0 ? NULL : copy;
}

/* The parser has hidden only the passwords that were in their place. A program's own store has its own syntax. */
static int redact_url(hf_client *client, hf_error *err)
{
    size_t size = 2 * strlen(client->url) + 1;
    char  *url;

    if (!hf__store_is_built_in(client->store->ops))
        return HF_OK;
    if ((url = realloc(client->url, size)) == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a client");
    client->url = hf_redact_url(url, size);
    return HF_OK;
}

/* Replaces the client's URL by the store's canonical one, if the store has one. */
static int take_store_url(hf_client *client, hf_error *err)
{
    hf_store *store = client->store;
    char     *url;

    if (store->ops->where == NULL)
        return HF_OK;
    url = with_epoch(store->ops->where(store), client->epoch);
    if (url == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a client");
    free(client->url);
    client->url = url;
    return HF_OK;
}

static int store_open(hf_client *client, const hf_store_ops *ops, const hf_url *url, hf_error *err)
{
    const char *trace = getenv("HOLDFAST_TRACE");
    int64_t     begun_us = hf__now_us();
    int         status;

    client->store = calloc(1, ops->size);
    if (client->store == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a store");
    client->store->ops = ops;
    client->store->env = &client->env;
    client->store->caps = ops->caps;
    status = ops->open(client->store, url, err);
    if (status != HF_OK) {
        hf__client_name_timeout(client, begun_us, err);
        free(client->store);
        client->store = NULL;
        return status;
    }
    client->caps = client->store->caps;
    client->lacks = client->store->lacks;
    client->polls_store = ops->doze != NULL && !client->manual;
    if ((status = take_store_url(client, err)) == HF_OK)
        status = redact_url(client, err);
    if (status != HF_OK || trace == NULL || trace[0] == '\0' || strcmp(trace, "0") == 0)
        return status;
    return hf__store_trace(&client->store, err);
}

static void store_close(hf_client *client)
{
    if (client->store == NULL)
        return;
    client->store->ops->close(client->store);
    free(client->store);
    client->store = NULL;
}

/* The store's message may quote the password as a part of a user's or a database's name. */
static int hide_cause(int status, hf_error *err)
{
    return hf__fail(err, status,
                    "cannot open the store, whose URL has a password inside another part; begin the options with '?' "
                    "and separate them with '&', as in scheme://user:password@host/path?a=1&b=2, and in a password "
                    "write '/' as %%2F and '?' as %%3F");
}

/* After a failure the caller cleans up with client_stop(). */
static int client_start(hf_client *client, hf_url *url, hf_error *err)
{
    const hf_store_ops *ops;
    const char         *problem;
    bool                has_stray_password;
    int                 status, result;

    hf__worker_init(&client->worker, client);
    hf__callbacks_init(&client->callbacks);
    client->url = strdup(url->text);
    if (!hf__renewer_init(&client->renewer, client) || client->url == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a client");
    if ((problem = hf__os_clock_problem()) != NULL)
        return hf__fail(err, HF_EREFUSED, "%s", problem);
    ops = hf__store_find(url->scheme, err, &status);
    if (ops == NULL)
        return status;
    client->scheme = ops->scheme;
    if (hf__store_is_built_in(ops))
        hf__url_review_make(&client->url_review, url);
    has_stray_password = hf__store_is_built_in(ops) && hf__url_has_stray_password(url);
    if ((status = hf__epoch_take(&client->epoch, url, err)) != HF_OK ||
        (hf__store_is_built_in(ops) && (status = take_server_timeout(client, url, err)) != HF_OK) ||
        (status = store_open(client, ops, url, err)) != HF_OK)
        return has_stray_password ? hide_cause(status, err) : status;
    if (client->manual || (result = hf__loop_start(&client->renewer.loop, "hf-renewer")) == 0)
        return HF_OK;
    return hf__fail_sys(err, HF_EEXHAUSTED, result, "cannot start the thread that renews leases");
}

/* Stops the threads first, because they use the store. Closing the store completes the requests in flight, so the
 * state that their completions touch is freed last. */
static void client_stop(hf_client *client)
{
    hf__loop_stop(&client->worker.loop);
    hf__loop_stop(&client->renewer.loop);
    store_close(client);
    hf__client_lock(client);
    hf__pending_releases_drop(client);
    hf__client_unlock(client);
    hf__worker_finish(&client->worker);
    hf__renewer_finish(&client->renewer);
    hf__callbacks_finish(client);
}

int hf__client_open(hf_client **client, const char *text, const hf_client_options *given, bool manual, hf_error *err)
{
    hf_client_options options;
    hf_url            url;
    int               status;

    *client = NULL;
    if ((status = hf__options_copy(&options, sizeof options, given, "the client's options", err)) != HF_OK ||
        (status = check_options(&options, err)) != HF_OK ||
        (status = hf__url_parse_pasted(&url, text, hf__store_is_known, err)) != HF_OK)
        return status;
    if (options.require_shared && (status = check_shared(&url, err)) != HF_OK) {
        hf__url_finish(&url);
        return status;
    }
    *client = client_new(&options, manual);
    if (*client == NULL) {
        hf__url_finish(&url);
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a client");
    }
    hf__file_set_deadline(options.pipe_wait_ms > 0 ? hf__after_ms(hf__now_us(), options.pipe_wait_ms) : 0);
    status = client_start(*client, &url, err);
    hf__file_set_deadline(0);
    hf__url_finish(&url);
    if (status != HF_OK) {
        client_stop(*client);
        hf__client_free(*client);
        *client = NULL;
    }
    return status;
}

static int open_default(hf_client **client, const hf_client_options *options, hf_error *err)
{
    char        url[HF_URL_SIZE];
    const char *file;
    int         status = hf_read_store_file(url, &file, err);

    *client = NULL;
    if (status != HF_OK)
        return status;
    if (file == NULL)
        return hf__fail(err, HF_EINVALID,
                        "no store is named%s; pass a server's URL, or put it into HOLDFAST_STORE or "
                        "/etc/holdfast/store. If one machine is enough, set HOLDFAST_STORE=sqlite:",
                        getenv("HOLDFAST_STORE") != NULL ? ", because HOLDFAST_STORE is set but empty" : "");
    status = hf__client_open(client, url, options, false, err);
    if (status != HF_OK)
        hf__store_file_blame(file, err);
    explicit_bzero(url, sizeof url);
    return status;
}

int hf_open(hf_client **client, const char *url, const hf_client_options *options, hf_error *err)
{
    if (client == NULL)
        return hf__fail(err, HF_EINVALID, "the `client` argument is NULL");
    if (url == NULL || url[0] == '\0')
        url = getenv("HOLDFAST_STORE");
    if (url == NULL || url[0] == '\0')
        return open_default(client, options, err);
    return hf__client_open(client, url, options, false, err);
}

const char *hf_client_url(const hf_client *client)
{
    return client != NULL ? client->url : "";
}

const char *hf_client_fifo(const hf_client *client)
{
    return client != NULL ? client->life_path : NULL;
}

int64_t hf__client_step(hf_client *client)
{
    int64_t renewer_us, worker_us;

    do {
        worker_us = hf__worker_step(client);
        renewer_us = hf__renewer_step(client);
    } while (hf__callbacks_step(client) || hf_dispatch(client) > 0);
    return worker_us < renewer_us ? worker_us : renewer_us;
}

/* Under the mutex. Calls in progress end within one server timeout: their waits see that the client is closed, and
 * their requests end at close_by_us. An undo that does not fit becomes a pending release. */
static void wait_for_calls(hf_client *client)
{
    while (client->active > 0) {
        if (client->manual) {
            hf__client_unlock(client);
            hf__client_step(client);
            hf__client_lock(client);
        } else {
            pthread_cond_wait(&client->idle, &client->mutex);
        }
    }
}

/* Under the mutex. Returns how many releases the renewer has not delivered by bound_us. */
static unsigned wait_for_pending_releases(hf_client *client, int64_t bound_us)
{
    while (client->renewer.pending_count > 0 && hf__now_us() < bound_us && !client->manual)
        hf__cond_wait_until(&client->idle, &client->mutex, bound_us);
    return client->renewer.pending_count - client->renewer.optional_count;
}

/* Under the mutex. */
static void linger(hf_client *client, int64_t bound_us)
{
    int64_t until_us = client->lingers_until_us < bound_us ? client->lingers_until_us : bound_us;

    while (hf__now_us() < until_us && !client->manual)
        hf__cond_wait_until(&client->idle, &client->mutex, until_us);
}

/* Under the mutex. */
static void wake_acquires(hf_client *client)
{
    hf__acquire *a;

    DL_FOREACH2 (client->acquires, a, client_next)
        a->wake(a);
}

int hf_close(hf_client *client, int64_t drain_ms)
{
    unsigned undelivered;
    int64_t  bound_us, held_bound_us;

    if (client == NULL)
        return HF_OK;
    if (hf__forked(client->guard)) {
        hf__inherited_fd_close(&client->life_fd);
        return HF_EFORKED;
    }
    bound_us = hf__after_ms(hf__now_us(), drain_ms > 0 ? drain_ms : 0);
    held_bound_us = hf__after_ms(bound_us, client->server_timeout_ms);
    hf__client_lock(client);
    hf__forced_claims_release(client);
    client->closed = true;
    client->close_by_us = hf__after_ms(hf__now_us(), client->server_timeout_ms);
    wake_acquires(client);
    hf_stop_request(&client->worker.closing);
    wait_for_calls(client);
    client->close_by_us = held_bound_us;
    hf__schedule_step(&client->renewer, 0); /* it may have stopped its retries at the earlier bound */
    hf__client_unlock(client);
    hf__release_all_of_client(client, held_bound_us);
    hf__client_lock(client);
    undelivered = wait_for_pending_releases(client, bound_us);
    linger(client, bound_us);
    hf__client_unlock(client);
    hf__loop_stop(&client->worker.loop);
    hf_dispatch(client);
    client_stop(client);
    hf__client_unref(client);
    return undelivered == 0 ? HF_OK : HF_EUNREACHABLE;
}
