/* SPDX-License-Identifier: MIT */
/* See login.h. */
#include "stores/kubernetes/client/login.h"

#include <string.h>
#include <sys/param.h>

#include "base/error.h"
#include "base/os/poll.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "base/time/date.h"
#include "stores/kubernetes/client/document.h"

#define FIRST_RUN_MS 20000
#define STOP_POLL_MS 50

static bool has_own_credential(const json_t *user)
{
    return hf__kube_text(user, "token") != NULL || hf__kube_text(user, "tokenFile") != NULL ||
           hf__kube_text(user, "client-certificate") != NULL || hf__kube_text(user, "client-certificate-data") != NULL;
}

static int check_plugin(const json_t *exec, const char *source, hf_error *err)
{
    const char *mode = hf__kube_text(exec, "interactiveMode");

    if (hf__kube_text(exec, "command") == NULL || hf__kube_text(exec, "apiVersion") == NULL)
        return hf__fail(err, HF_EINVALID, "\"exec\" in %s needs a command and an apiVersion", source);
    if (mode != NULL && strcmp(mode, "Always") == 0)
        return hf__fail(err, HF_EINVALID,
                        "the exec plugin in %s always needs a terminal, and Holdfast gives it none; use another user",
                        source);
    return HF_OK;
}

static int first_run(hf__kube_login *login, const json_t *exec, hf_error *err)
{
    hf__kube_credential credential = {0};
    int                 status = check_plugin(exec, login->target->source, err);

    if (status == HF_OK)
        status = hf__kube_login_get(login, -1, hf__after_ms(hf__now_us(), FIRST_RUN_MS), &credential, err);
    hf__kube_credential_finish(&credential);
    return status;
}

int hf__kube_login_init(hf__kube_login *login, const hf__kube_target *target, hf_error *err)
{
    const json_t *exec = hf__json_get(target->user, "exec");
    const char   *path = hf__kube_text(target->user, "tokenFile");
    hf_error      why;

    if (hf__cond_init(&login->changed) != 0)
        return hf__kube_no_memory(err);
    pthread_mutex_init(&login->mutex, NULL);
    login->target = target;
    login->uses_plugin = json_is_object(exec) && !has_own_credential(target->user);
    if (path != NULL && hf__password_open(&login->token_file, path, &why) != HF_OK)
        return hf__fail(err, why.status, "the token of %s is unusable: %s", target->login_source, why.text);
    return login->uses_plugin ? first_run(login, exec, err) : HF_OK;
}

void hf__kube_login_finish(hf__kube_login *login)
{
    if (login->target == NULL)
        return;
    hf__kube_plugin_free(login->plugin);
    hf__password_close(login->token_file);
    json_decref(login->issued);
    pthread_cond_destroy(&login->changed);
    pthread_mutex_destroy(&login->mutex);
}

/* The time only saves a refused request. So one that is not in UTC, or is past on this machine's clock, is ignored. */
static int64_t expiry_of(const json_t *issued)
{
    const char *text = hf__kube_text(issued, "expirationTimestamp");
    int         year, month, day, hour, minute, second;
    int64_t     left_us;

    if (text == NULL || strchr(text, 'Z') == NULL ||
        sscanf(text, "%4d-%2d-%2dT%2d:%2d:%2d", &year, &month, &day, &hour, &minute, &second) != 6 || year < 1970 ||
        month < 1 || month > 12 || (day | hour | minute | second) < 0)
        return HF_NEVER_US;
    left_us = hf__utc_seconds((hf__date){year, month, day}, hour, minute, second) * HF_US_PER_S - hf__wall_us();
    return left_us > 0 ? hf__now_us() + left_us : HF_NEVER_US;
}

/* Called with the mutex, which it releases meanwhile. */
static int run_plugin(hf__kube_login *login, int stop_fd, int64_t deadline_us, hf_error *err)
{
    json_t *issued = NULL;
    int     status;

    login->is_running = true;
    pthread_mutex_unlock(&login->mutex);
    status = hf__kube_plugin_run(&login->plugin, login->target, stop_fd, deadline_us, &issued, err);
    pthread_mutex_lock(&login->mutex);
    login->is_running = false;
    json_decref(login->issued);
    login->issued = issued;
    login->expires_us = expiry_of(issued);
    login->issue++;
    pthread_cond_broadcast(&login->changed);
    return status;
}

static int await_issued(hf__kube_login *login, int stop_fd, int64_t deadline_us, hf_error *err)
{
    struct pollfd stop = {.fd = stop_fd, .events = POLLIN};

    while (login->is_running) {
        if (hf__now_us() >= deadline_us || hf__poll(&stop, 1, 0) > 0)
            return hf__fail(err, HF_EUNREACHABLE, "the exec plugin of %s gave no credential in time",
                            login->target->source);
        hf__cond_wait_until(&login->changed, &login->mutex, MIN(deadline_us, hf__after_ms(hf__now_us(), STOP_POLL_MS)));
    }
    if (login->issued != NULL && hf__now_us() < login->expires_us)
        return HF_OK;
    return run_plugin(login, stop_fd, deadline_us, err);
}

static bool copy(char **to, const json_t *object, const char *key)
{
    return hf__kube_text(object, key) == NULL || (*to = strdup(hf__kube_text(object, key))) != NULL;
}

static int get_issued(hf__kube_login *login, int stop_fd, int64_t deadline_us, hf__kube_credential *c, hf_error *err)
{
    int status;

    pthread_mutex_lock(&login->mutex);
    status = await_issued(login, stop_fd, deadline_us, err);
    if (status == HF_OK &&
        !(copy(&c->token, login->issued, "token") && copy(&c->certificate, login->issued, "clientCertificateData") &&
          copy(&c->key, login->issued, "clientKeyData")))
        status = hf__kube_no_memory(err);
    c->issue = login->issue;
    pthread_mutex_unlock(&login->mutex);
    return status;
}

int hf__kube_login_get(hf__kube_login *login, int stop_fd, int64_t deadline_us, hf__kube_credential *credential,
                       hf_error *err)
{
    *credential = (hf__kube_credential){0};
    if (login->uses_plugin)
        return get_issued(login, stop_fd, deadline_us, credential, err);
    if (login->token_file != NULL ? (credential->token = hf__password_get(login->token_file)) == NULL
                                  : !copy(&credential->token, login->target->user, "token"))
        return hf__kube_no_memory(err);
    return HF_OK;
}

void hf__kube_credential_finish(hf__kube_credential *credential)
{
    hf__password_wipe(credential->token);
    hf__password_wipe(credential->certificate);
    hf__password_wipe(credential->key);
    *credential = (hf__kube_credential){0};
}

void hf__kube_login_reject(hf__kube_login *login, const hf__kube_credential *credential)
{
    pthread_mutex_lock(&login->mutex);
    if (login->issue == credential->issue)
        login->expires_us = 0;
    pthread_mutex_unlock(&login->mutex);
}
