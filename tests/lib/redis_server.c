/* SPDX-License-Identifier: MIT */
#include "lib/redis_server.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/server.h"

#define MAX_ARGS 64

struct redis_server {
    redis_setup     setup;
    const char     *args[MAX_ARGS]; /* more arguments */
    pid_t           pid;
    int             port, tls_port, bus_port;
    char            folder[PATH_MAX], socket[PATH_MAX + 16], url[96], upstream[80], log[PATH_MAX + 16];
    pthread_mutex_t mutex; /* guards the control connection */
    redisContext   *control;
};

static void die(const redis_server *s, const char *what)
{
    fprintf(stderr, "redis-server: %s: %s%s%s\n", what, strerror(errno), s ? "; its log is " : "", s ? s->log : "");
    exit(3);
}

/* ------------------------------------------------------------------ starting ---------------------------------- */

static bool prepare_child(const void *arg)
{
    const redis_setup *setup = arg;

    if (setup->preload)
        server_preload(setup->preload);
    if (setup->skew)
        setenv("HF_SKEW", setup->skew, 1);
    return setup->netns <= 0 || setns(setup->netns, CLONE_NEWNET) == 0;
}

static int major_version;

static void read_version(void)
{
    FILE *output = popen("redis-server --version", "re");

    if (!output || fscanf(output, "%*[^=]=%d", &major_version) != 1) /* "Redis server v=7.0.15 ..." */
        die(NULL, "--version names no version");
    pclose(output);
}

/* Before version 7, DEBUG is always allowed, and the option that allows it is an error. */
static bool restricts_debug(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, read_version);
    return major_version >= 7;
}

static void launch(redis_server *s)
{
    const char *argv[MAX_ARGS + 40];
    char        port[16], tls_port[16], bus_port[16], config[PATH_MAX + 16];
    int         n = 0;

    snprintf(port, sizeof(port), "%d", s->port);
    snprintf(tls_port, sizeof(tls_port), "%d", s->tls_port);
    snprintf(bus_port, sizeof(bus_port), "%d", s->bus_port);
    snprintf(config, sizeof(config), "%s/conf", s->folder);
    const char *own[] = {"--port",           port, "--bind",       s->setup.host, "--dir",        s->folder,
                         "--save",           "",   "--appendonly", "no",          "--unixsocket", s->socket,
                         "--daemonize",      "no", "--databases",  "16",          "--loglevel",   "notice",
                         "--protected-mode", "no"};
    argv[n++] = "redis-server";
    if (s->setup.config)
        argv[n++] = config;
    for (size_t i = 0; i < sizeof(own) / sizeof(own[0]); i++)
        argv[n++] = own[i];
    if (restricts_debug()) {
        argv[n++] = "--enable-debug-command";
        argv[n++] = "yes";
    }
    if (s->setup.tls) {
        argv[n++] = "--tls-port";
        argv[n++] = tls_port;
    }
    if (s->setup.bus) {
        argv[n++] = "--cluster-enabled";
        argv[n++] = "yes";
        argv[n++] = "--cluster-port";
        argv[n++] = bus_port;
    }
    for (int i = 0; s->args[i]; i++)
        argv[n++] = s->args[i];
    argv[n] = NULL;
    s->pid =
        server_spawn(&(server_process){.argv = argv, .folder = s->folder, .prepare = prepare_child, .arg = &s->setup});
    if (s->pid < 0)
        die(s, "fork");
}

bool redis_exited(redis_server *s)
{
    return server_exited(&s->pid);
}

/* The caller holds the mutex, as for every use of the control connection. */
static void control_close(redis_server *s)
{
    if (s->control)
        redisFree(s->control);
    s->control = NULL;
}

static bool control_open(redis_server *s)
{
    struct timeval ten = {.tv_sec = 10};
    redisReply    *reply;

    control_close(s);
    if (s->setup.netns > 0) /* its port is in another network namespace */
        s->control = redisConnectUnixWithTimeout(s->socket, ten);
    else
        s->control = redisConnectWithTimeout(s->setup.host, s->port, ten);
    if (!s->control || s->control->err) {
        control_close(s);
        return false;
    }
    fcntl(s->control->fd, F_SETFD, FD_CLOEXEC);
    redisSetTimeout(s->control, ten);
    if (!s->setup.password)
        return true;
    reply = redisCommand(s->control, "AUTH %s %s", s->setup.user ? s->setup.user : "default", s->setup.password);
    if (reply)
        freeReplyObject(reply);
    return true;
}

/* Whether the server on the port replies and is our process. The caller holds the mutex. */
static bool control_replies(redis_server *s)
{
    redisReply *reply;
    char        line[48];
    bool        ours = false;

    if (!s->control && !control_open(s))
        return false;
    reply = redisCommand(s->control, "INFO server");
    if (!reply) {
        control_close(s);
        return false;
    }
    snprintf(line, sizeof(line), "process_id:%d\r", (int)s->pid);
    if (reply->type == REDIS_REPLY_STRING)
        ours = strstr(reply->str, line) != NULL;
    freeReplyObject(reply);
    return ours;
}

static bool is_ready(void *arg)
{
    redis_server *s = arg;

    pthread_mutex_lock(&s->mutex);
    bool replies = control_replies(s);
    pthread_mutex_unlock(&s->mutex);
    return replies && strncmp(redis_text(s, "PING"), "LOADING", 7) != 0;
}

static void await_ready(redis_server *s)
{
    if (server_await(&s->pid, is_ready, s))
        return;
    server_print_log(s->folder);
    die(s, "the server did not start");
}

static void choose_ports(redis_server *s)
{
    s->port = server_port();
    s->tls_port = s->setup.tls ? server_port() : 0;
    s->bus_port = s->setup.bus ? server_port() : 0;
    snprintf(s->url, sizeof(s->url), "redis://%s:%d", s->setup.host, s->port);
    snprintf(s->upstream, sizeof(s->upstream), "%s:%d", s->setup.host, s->port);
}

static void folder_make(redis_server *s)
{
    char here[PATH_MAX - 32];

    if (!getcwd(here, sizeof(here)))
        die(NULL, "getcwd");
    snprintf(s->folder, sizeof(s->folder), "%s/redis-XXXXXX", here);
    if (!mkdtemp(s->folder))
        die(NULL, s->folder);
    snprintf(s->socket, sizeof(s->socket), "%s/s", s->folder);
    snprintf(s->log, sizeof(s->log), "%s/log", s->folder);
}

redis_server *redis_start(const redis_setup *setup)
{
    redis_server *s = calloc(1, sizeof(*s));

    if (!s)
        die(NULL, "no memory");
    if (setup)
        s->setup = *setup;
    if (!s->setup.host)
        s->setup.host = "127.0.0.1";
    pthread_mutex_init(&s->mutex, NULL);
    redis_set_args(s, s->setup.args);
    folder_make(s);
    if (s->setup.config && !server_write_file(s->folder, "conf", s->setup.config))
        die(s, "cannot write the configuration");
    choose_ports(s);
    launch(s);
    await_ready(s);
    return s;
}

void redis_set_args(redis_server *s, const char *const args[])
{
    int n = 0;

    for (; args && args[n] && n < MAX_ARGS - 1; n++)
        s->args[n] = args[n];
    s->args[n] = NULL;
}

void redis_restart_nowait(redis_server *s)
{
    redis_kill(s);
    launch(s);
}

void redis_restart(redis_server *s)
{
    redis_restart_nowait(s);
    await_ready(s);
}

/* Removes the append-only files and the snapshot. */
void redis_wipe(redis_server *s)
{
    static const char *const kept[] = {"appendonlydir", "dump.rdb"};
    char                     path[PATH_MAX + 16];

    for (size_t i = 0; i < sizeof(kept) / sizeof(kept[0]); i++) {
        snprintf(path, sizeof(path), "%s/%s", s->folder, kept[i]);
        remove_tree(path);
    }
}

void redis_end(redis_server *s)
{
    if (!s)
        return;
    redis_kill(s);
    remove_tree(s->folder);
    pthread_mutex_destroy(&s->mutex);
    free(s);
}

/* ------------------------------------------------------------------ the process ------------------------------- */

void redis_kill(redis_server *s)
{
    pthread_mutex_lock(&s->mutex);
    control_close(s);
    pthread_mutex_unlock(&s->mutex);
    server_kill(&s->pid);
}

/* SIGSTOP is asynchronous, so this waits until the server has stopped. A dead server has the pid 0, which kill()
 * would take for the whole process group. */
void redis_stop(redis_server *s)
{
    int how;

    if (s->pid == 0)
        return;
    kill(s->pid, SIGSTOP);
    while (waitpid(s->pid, &how, WUNTRACED) < 0 && errno == EINTR)
        continue;
}

void redis_cont(redis_server *s)
{
    if (s->pid != 0)
        kill(s->pid, SIGCONT);
}

int redis_port(const redis_server *s)
{
    return s->port;
}

int redis_tls_port(const redis_server *s)
{
    return s->tls_port;
}

int redis_bus_port(const redis_server *s)
{
    return s->bus_port;
}

pid_t redis_pid(const redis_server *s)
{
    return s->pid;
}

const char *redis_url(const redis_server *s)
{
    return s->url;
}

const char *redis_upstream(const redis_server *s)
{
    return s->upstream;
}

const char *redis_socket(const redis_server *s)
{
    return s->socket;
}

const char *redis_folder(const redis_server *s)
{
    return s->folder;
}

/* ------------------------------------------------------------------ looking ----------------------------------- */

/* One more try on a new connection: the server may have ended the old one. */
static redisReply *send_command(redis_server *s, const char *format, va_list ap)
{
    redisReply *reply = NULL;

    pthread_mutex_lock(&s->mutex);
    for (int tries = 0; tries < 2 && !reply; tries++) {
        va_list copy;
        if (!s->control && !control_open(s))
            continue;
        va_copy(copy, ap);
        reply = redisvCommand(s->control, format, copy);
        va_end(copy);
        if (!reply)
            control_close(s);
    }
    pthread_mutex_unlock(&s->mutex);
    return reply;
}

static redisReply *must(redis_server *s, redisReply *reply, const char *format)
{
    if (!reply) {
        errno = ETIMEDOUT;
        die(s, format);
    }
    return reply;
}

redisReply *redis_query(redis_server *s, const char *format, ...)
{
    va_list ap;

    va_start(ap, format);
    redisReply *reply = send_command(s, format, ap);
    va_end(ap);
    return reply;
}

redisReply *redis_query_argv(redis_server *s, int count, const char **words, const size_t *lens)
{
    redisReply *reply = NULL;

    pthread_mutex_lock(&s->mutex);
    if (s->control || control_open(s))
        reply = redisCommandArgv(s->control, count, words, lens);
    if (!reply)
        control_close(s);
    pthread_mutex_unlock(&s->mutex);
    return reply;
}

int64_t redis_int(redis_server *s, const char *format, ...)
{
    va_list ap;
    int64_t value = INT64_MIN;

    va_start(ap, format);
    redisReply *reply = must(s, send_command(s, format, ap), format);
    va_end(ap);
    if (reply->type == REDIS_REPLY_INTEGER)
        value = reply->integer;
    else if (reply->type == REDIS_REPLY_STRING || reply->type == REDIS_REPLY_STATUS)
        value = strtoll(reply->str, NULL, 10);
    freeReplyObject(reply);
    return value;
}

const char *redis_text(redis_server *s, const char *format, ...)
{
    static __thread char text[8192];
    va_list              ap;

    va_start(ap, format);
    redisReply *reply = must(s, send_command(s, format, ap), format);
    va_end(ap);
    text[0] = '\0';
    if (reply->str)
        snprintf(text, sizeof(text), "%s", reply->str);
    freeReplyObject(reply);
    return text;
}

bool redis_reply_contains(redis_server *s, const char *command, const char *text)
{
    redisReply *reply = redis_exited(s) ? NULL : redis_query(s, command);
    bool        does = reply && reply->str && strstr(reply->str, text) != NULL;

    if (reply)
        freeReplyObject(reply);
    return does;
}

void redis_do(redis_server *s, const char *format, ...)
{
    va_list ap;

    va_start(ap, format);
    redisReply *reply = must(s, send_command(s, format, ap), format);
    va_end(ap);
    if (reply->type == REDIS_REPLY_ERROR) {
        fprintf(stderr, "redis-server: %s: %s\n", format, reply->str);
        exit(3);
    }
    freeReplyObject(reply);
}

int64_t redis_pttl(redis_server *s, const char *key)
{
    return redis_int(s, "PTTL %s", key);
}

int64_t redis_keys(redis_server *s)
{
    return redis_int(s, "DBSIZE");
}

/* One counter of a line of INFO, such as "cmdstat_evalsha:calls=12,usec=...". */
static int64_t line_counter(const char *line, const char *what)
{
    const char *at = strstr(line, what);

    return at ? strtoll(at + strlen(what), NULL, 10) : 0;
}

/* The counter `what` in the line of INFO that begins with `start`. 0: there is no such line. */
static int64_t info_counter(redis_server *s, const char *section, const char *start, const char *what)
{
    redisReply *reply = must(s, redis_query(s, "INFO %s", section), section);
    const char *line = strstr(reply->str, start);
    int64_t     value = line ? line_counter(line, what) : 0;

    freeReplyObject(reply);
    return value;
}

/* WAIT for too many replicas puts a GETACK into the replication stream. A replica that confirms the offset of the
 * next command has received it. */
bool redis_reaches_replicas(redis_server *s)
{
    int64_t replicas = info_counter(s, "replication", "connected_slaves:", "connected_slaves:");

    if (replicas == 0)
        return true;
    redis_int(s, "WAIT 99 1");
    redis_do(s, "ECHO heard");
    return redis_int(s, "WAIT %lld 1500", (long long)replicas) >= replicas;
}

int64_t redis_calls(redis_server *s, const char *command)
{
    char start[64];

    snprintf(start, sizeof(start), "cmdstat_%s:", command);
    return info_counter(s, "commandstats", start, "calls=");
}

int64_t redis_errors(redis_server *s, const char *prefix)
{
    char start[64];

    snprintf(start, sizeof(start), "errorstat_%s:", prefix);
    return info_counter(s, "errorstats", start, "count=");
}

/* commandstats also counts the calls of scripts, so this sums only the commands that clients send. */
int64_t redis_commands(redis_server *s)
{
    static const char *const sent[] = {"evalsha",    "eval",  "script|load", "subscribe", "unsubscribe",   "ping",
                                       "ssubscribe", "hello", "auth",        "select",    "client|setname"};
    int64_t                  sum = 0;

    for (size_t i = 0; i < sizeof(sent) / sizeof(sent[0]); i++)
        sum += redis_calls(s, sent[i]);
    return sum;
}

void redis_reset_stats(redis_server *s)
{
    redis_do(s, "CONFIG RESETSTAT");
}

int64_t redis_clients(redis_server *s)
{
    redisReply *reply = must(s, redis_query(s, "INFO clients"), "INFO clients");
    int64_t     clients = line_counter(reply->str, "connected_clients:") - 1;

    freeReplyObject(reply);
    return clients;
}

int64_t redis_channels(redis_server *s)
{
    redisReply *reply = must(s, redis_query(s, "PUBSUB CHANNELS"), "PUBSUB CHANNELS");
    int64_t     count = (int64_t)reply->elements;

    freeReplyObject(reply);
    return count;
}
