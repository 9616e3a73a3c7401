/* SPDX-License-Identifier: MIT */
/* See plugin.h. */
#include "stores/kubernetes/client/plugin.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/base64url.h"
#include "base/buffer.h"
#include "base/error.h"
#include "base/os/poll.h"
#include "base/time/clock.h"
#include "base/url/tls_config.h"
#include "stores/kubernetes/client/document.h"

#define LIFE_MS 60000
#define OUTPUT_MAX (1 << 20)
#define EXIT_POLL_US 5000 /* the end of its output tells nothing, since a child of the plugin may keep the pipes */

enum { OUT, ERR, STREAMS };

struct hf__kube_plugin {
    pid_t      pid; /* 0: it has ended */
    int        wait_status;
    int64_t    kill_us;
    int        fds[STREAMS];
    hf__buffer output[STREAMS];
};

/* ---- Starting ---- */

static json_t *base64(const char *text)
{
    size_t  len = HF_BASE64URL_LEN(strlen(text));
    char   *digits = malloc(len + 3);
    json_t *result;

    if (digits == NULL)
        return NULL;
    hf__base64url_encode(digits, (const unsigned char *)text, strlen(text));
    for (size_t i = 0; i < len; i++)
        digits[i] = (char)(digits[i] == '-' ? '+' : digits[i] == '_' ? '/' : digits[i]);
    while (len % 4 != 0)
        digits[len++] = '=';
    result = json_stringn(digits, len);
    free(digits);
    return result;
}

static json_t *cluster_info(const hf__kube_target *t)
{
    const json_t *extensions = hf__json_get(t->cluster, "extensions");
    const char   *ca = hf__kube_text(t->cluster, "certificate-authority-data");
    json_t       *config = NULL;

    for (size_t i = 0; i < json_array_size(extensions); i++) {
        const char *name = hf__kube_text(json_array_get(extensions, i), "name");
        if (name != NULL && strcmp(name, "client.authentication.k8s.io/exec") == 0)
            config = hf__json_get(json_array_get(extensions, i), "extension");
    }
    return json_pack("{ss ss* sb so* sO*}", "server", t->server, "tls-server-name",
                     hf__kube_text(t->cluster, "tls-server-name"), "insecure-skip-tls-verify",
                     t->verify == HF__VERIFY_NONE, "certificate-authority-data", ca != NULL ? base64(ca) : NULL,
                     "config", config);
}

/* Moves the text "NAME=value" into the array, in place of one with the same name. */
static bool set_variable(json_t *variables, json_t *variable)
{
    const char *text = json_string_value(variable);

    for (size_t i = 0; text != NULL && i < json_array_size(variables); i++)
        if (strncmp(json_string_value(json_array_get(variables, i)), text, strcspn(text, "=") + 1) == 0)
            return json_array_set_new(variables, i, variable) == 0;
    return json_array_append_new(variables, variable) == 0;
}

static bool add_variable(json_t *variables, const char *name, const char *value)
{
    return set_variable(variables, json_sprintf("%s=%s", name, value != NULL ? value : ""));
}

static bool add_variables(json_t *variables, const hf__kube_target *t, const json_t *exec)
{
    const json_t *list = hf__json_get(exec, "env");
    json_t       *info = json_pack("{ss ss s{sb so*}}", "apiVersion", hf__kube_text(exec, "apiVersion"), "kind",
                                   "ExecCredential", "spec", "interactive", false, "cluster",
                                   hf__kube_is_true(exec, "provideClusterInfo") ? cluster_info(t) : NULL);
    char         *text = json_dumps(info, JSON_COMPACT);
    bool          ok = text != NULL;

    for (char **old = environ; ok && old != NULL && *old != NULL; old++)
        ok = set_variable(variables, json_string_nocheck(*old));
    for (size_t i = 0; ok && i < json_array_size(list); i++) {
        const json_t *entry = json_array_get(list, i);
        if (hf__kube_text(entry, "name") != NULL)
            ok = add_variable(variables, hf__kube_text(entry, "name"), hf__kube_text(entry, "value"));
    }
    ok = ok && add_variable(variables, "KUBERNETES_EXEC_INFO", text);
    free(text);
    json_decref(info);
    return ok;
}

/* Both return an allocated list of borrowed texts. */
static char **argument_list(const json_t *exec)
{
    const json_t *args = hf__json_get(exec, "args");
    char        **list = calloc(json_array_size(args) + 2, sizeof *list);

    if (list != NULL)
        list[0] = (char *)hf__kube_text(exec, "command");
    for (size_t i = 0; list != NULL && i < json_array_size(args); i++) {
        const char *text = json_string_value(json_array_get(args, i));
        list[i + 1] = (char *)(text != NULL ? text : "");
    }
    return list;
}

static char **variable_list(const json_t *variables)
{
    char **list = calloc(json_array_size(variables) + 1, sizeof *list);

    for (size_t i = 0; list != NULL && i < json_array_size(variables); i++)
        list[i] = (char *)json_string_value(json_array_get(variables, i));
    return list;
}

/* The calling thread may block all signals. A process group of its own lets a kill reach the plugin's children. */
static int spawn(pid_t *pid, char **argv, char **envp, const int write_fds[STREAMS])
{
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t          attributes;
    sigset_t                   none, all;
    int                        error;

    sigemptyset(&none);
    sigfillset(&all);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigmask(&attributes, &none);
    posix_spawnattr_setsigdefault(&attributes, &all);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETPGROUP);
    posix_spawn_file_actions_init(&actions);
    if ((error = posix_spawn_file_actions_adddup2(&actions, write_fds[OUT], STDOUT_FILENO)) == 0 &&
        (error = posix_spawn_file_actions_adddup2(&actions, write_fds[ERR], STDERR_FILENO)) == 0 &&
        (error = posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0)) == 0)
        error = posix_spawnp(pid, argv[0], &actions, &attributes, argv, envp);
    posix_spawn_file_actions_destroy(&actions);
    posix_spawnattr_destroy(&attributes);
    return error;
}

/* Returns 0 or an errno. */
static int open_pipe(int *read_fd, int *write_fd)
{
    int ends[2];

    if (pipe(ends) != 0)
        return errno;
    fcntl(*read_fd = ends[0], F_SETFD, FD_CLOEXEC);
    fcntl(*write_fd = ends[1], F_SETFD, FD_CLOEXEC);
    fcntl(*read_fd, F_SETFL, O_NONBLOCK);
    return 0;
}

static int launch(hf__kube_plugin *p, const hf__kube_target *t, const json_t *exec)
{
    json_t *variables = json_array();
    char  **argv = argument_list(exec), **envp = add_variables(variables, t, exec) ? variable_list(variables) : NULL;
    int     write_fds[STREAMS] = {-1, -1}, error = argv != NULL && envp != NULL ? 0 : ENOMEM;
    pid_t   pid;

    for (int i = 0; error == 0 && i < STREAMS; i++)
        error = open_pipe(&p->fds[i], &write_fds[i]);
    if (error == 0 && (error = spawn(&pid, argv, envp, write_fds)) == 0)
        p->pid = pid;
    for (int i = 0; i < STREAMS; i++)
        if (write_fds[i] >= 0)
            close(write_fds[i]);
    free(argv);
    free(envp);
    json_decref(variables);
    return error;
}

static int start(hf__kube_plugin **plugin, const hf__kube_target *t, const json_t *exec, hf_error *err)
{
    const char *hint = hf__kube_text(exec, "installHint");
    int         error;

    if ((*plugin = malloc(sizeof **plugin)) == NULL)
        return hf__kube_no_memory(err);
    **plugin = (hf__kube_plugin){.fds = {-1, -1}, .kill_us = hf__after_ms(hf__now_us(), LIFE_MS)};
    if ((error = launch(*plugin, t, exec)) == 0)
        return HF_OK;
    if (error == ENOENT && hint != NULL)
        return hf__fail(err, HF_EREFUSED, "the exec plugin %s is not installed: %s", hf__kube_text(exec, "command"),
                        hint);
    return hf__fail_sys(err, HF_EREFUSED, error, "the exec plugin %s cannot be run", hf__kube_text(exec, "command"));
}

/* ---- Waiting ---- */

/* If the program reaps all children or ignores SIGCHLD, the exit code is lost and only the output counts. */
static bool try_reap(hf__kube_plugin *p)
{
    if (p->pid != 0 && waitpid(p->pid, &p->wait_status, WNOHANG) != 0)
        p->pid = 0;
    return p->pid == 0;
}

static void read_output(hf__kube_plugin *p, int stream)
{
    char    bytes[4096];
    ssize_t got = 1;

    while (p->fds[stream] >= 0 && got > 0) {
        if ((got = read(p->fds[stream], bytes, sizeof bytes)) > 0)
            hf__buffer_add(&p->output[stream], bytes, (size_t)got);
        if (got == 0 || p->output[stream].len > OUTPUT_MAX || p->output[stream].failed) {
            close(p->fds[stream]);
            p->fds[stream] = -1;
        }
    }
}

static bool await_end(hf__kube_plugin *p, int stop_fd, int64_t until_us)
{
    for (;;) {
        bool          ended = try_reap(p);
        struct pollfd stop = {.fd = stop_fd, .events = POLLIN};

        read_output(p, OUT);
        read_output(p, ERR);
        if (ended || hf__now_us() >= until_us || hf__poll(&stop, 1, MIN(EXIT_POLL_US, until_us - hf__now_us())) > 0)
            return ended;
    }
}

static int read_credential(const hf__kube_plugin *p, const char *command, json_t **credential, hf_error *err)
{
    const char *said = p->output[ERR].len > 0 ? p->output[ERR].bytes + strspn(p->output[ERR].bytes, "\r\n ") : "";
    json_t     *printed, *status;

    if (p->wait_status != 0)
        return hf__fail(err, HF_EREFUSED, "the exec plugin %s has failed (%s %d): %.*s", command,
                        WIFEXITED(p->wait_status) ? "exit code" : "signal",
                        WIFEXITED(p->wait_status) ? WEXITSTATUS(p->wait_status) : WTERMSIG(p->wait_status),
                        (int)strcspn(said, "\r\n"), said);
    printed = json_loadb(p->output[OUT].bytes, p->output[OUT].len, 0, NULL);
    status = hf__json_get(printed, "status");
    *credential = NULL;
    if (hf__kube_text(status, "token") != NULL ||
        (hf__kube_text(status, "clientCertificateData") != NULL && hf__kube_text(status, "clientKeyData") != NULL))
        *credential = json_incref(status);
    json_decref(printed);
    if (*credential == NULL)
        return hf__fail(err, HF_EREFUSED, "the exec plugin %s printed no ExecCredential with a token or a certificate",
                        command);
    return HF_OK;
}

int hf__kube_plugin_run(hf__kube_plugin **plugin, const hf__kube_target *target, int stop_fd, int64_t deadline_us,
                        json_t **credential, hf_error *err)
{
    const json_t *exec = hf__json_get(target->user, "exec");
    const char   *command = hf__kube_text(exec, "command");
    int           status = *plugin == NULL ? start(plugin, target, exec, err) : HF_OK;

    if (status == HF_OK && await_end(*plugin, stop_fd, MIN(deadline_us, (*plugin)->kill_us))) {
        status = read_credential(*plugin, command, credential, err);
    } else if (status == HF_OK) {
        status = hf__fail(err, HF_EUNREACHABLE,
                          "the exec plugin %s gave no credential in time; if it needs you, run kubectl first", command);
        if (hf__now_us() < (*plugin)->kill_us)
            return status;
    }
    hf__kube_plugin_free(*plugin);
    *plugin = NULL;
    return status;
}

void hf__kube_plugin_free(hf__kube_plugin *plugin)
{
    if (plugin == NULL)
        return;
    if (!try_reap(plugin) && kill(-plugin->pid, SIGKILL) == 0)
        await_end(plugin, -1, hf__after_ms(hf__now_us(), 1000));
    for (int i = 0; i < STREAMS; i++) {
        if (plugin->fds[i] >= 0)
            close(plugin->fds[i]);
        hf__buffer_finish(&plugin->output[i]);
    }
    free(plugin);
}
