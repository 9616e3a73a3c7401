/* SPDX-License-Identifier: MIT */
/*
 * A private Redis server, on a loopback port and in a folder below the working directory. A test inspects it over a
 * control connection, which passes no proxy.
 *
 * The functions exit with code 3 when the server is not available. Any thread may call them. The server dies with
 * the thread that started it.
 */
#ifndef HF_TESTS_REDIS_SERVER_H
#define HF_TESTS_REDIS_SERVER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include <hiredis/hiredis.h>

typedef struct redis_server redis_server;

typedef struct redis_setup {
    const char        *user, *password; /* for the control connection; NULL: none */
    bool               tls;             /* listens on a second port, with TLS; certificates are among the arguments */
    const char *const *args;            /* more arguments, ended by NULL; they come last, so they win */
    const char        *preload;         /* LD_PRELOAD of the server; NULL: none */
    const char        *skew;            /* $HF_SKEW of the server, for lib/skew.c; NULL: ours */
    const char        *config;          /* contents of its configuration file; NULL: it has none */
    bool               bus;             /* a member of a cluster: it gets a port for its bus, too */
    const char        *host;            /* address that it listens on; NULL: 127.0.0.1 */
    int                netns;           /* descriptor of the network namespace that it runs in; 0: ours */
} redis_setup;

/* Starts a server without persistence, unless the arguments turn it on, and waits until it replies. `setup` may be
 * NULL. Its strings must stay valid, except `config`. */
redis_server *redis_start(const redis_setup *setup);
void          redis_end(redis_server *s); /* NULL is allowed */

int         redis_port(const redis_server *s);
int         redis_tls_port(const redis_server *s);
int         redis_bus_port(const redis_server *s);
pid_t       redis_pid(const redis_server *s);      /* 0: it does not run */
const char *redis_url(const redis_server *s);      /* "redis://127.0.0.1:7001" */
const char *redis_upstream(const redis_server *s); /* "127.0.0.1:7001", for a proxy */
const char *redis_socket(const redis_server *s);   /* path of its Unix socket */
const char *redis_folder(const redis_server *s);   /* where it keeps its data */

/* Control of the process. A restart keeps the port and the data. */
void redis_stop(redis_server *s);
void redis_cont(redis_server *s);
void redis_kill(redis_server *s);           /* sends SIGKILL and reaps it */
bool redis_exited(redis_server *s);         /* whether it has exited */
void redis_restart(redis_server *s);        /* restarts it and waits for a reply */
void redis_restart_nowait(redis_server *s); /* restarts it without waiting */
void redis_wipe(redis_server *s);           /* deletes the data of a server that does not run */
/* Sets the extra arguments for the next start. */
void redis_set_args(redis_server *s, const char *const args[]);

/* ---- commands, in the format of hiredis (%s, %b with a length, %lld) ---- */

/* The reply, to be freed by freeReplyObject(); an error of the server is a reply, too. NULL where it does not answer
 * within ten seconds. */
redisReply *redis_query(redis_server *s, const char *format, ...);

/* The same with binary arguments. */
redisReply *redis_query_argv(redis_server *s, int count, const char **words, const size_t *lens);

/* An integer or a number in text; ends the test program where it is neither. A nil is INT64_MIN. */
int64_t redis_int(redis_server *s, const char *format, ...);

/* Text, status or error; "" for nil; in static memory of this thread, until the next call. */
const char *redis_text(redis_server *s, const char *format, ...);

/* Whether the reply to the command contains the text. False if the server is not running. */
bool redis_reply_contains(redis_server *s, const char *command, const char *text);

/* Exits on an error reply. */
void redis_do(redis_server *s, const char *format, ...);

int64_t redis_pttl(redis_server *s, const char *key); /* -2: no such key, -1: no expiry */
int64_t redis_keys(redis_server *s);                  /* how many keys there are */

/* Whether writes reach all replicas of this server. A replica's link status does not prove that: after the first
 * sync the master holds writes back until the replica acknowledges, up to a second later. */
bool redis_reaches_replicas(redis_server *s);

/* The calls of a command ("evalsha") since the start or the last reset, on all connections. */
int64_t redis_calls(redis_server *s, const char *command);
/* The commands that clients have sent, without those of scripts and of the control connection. */
int64_t redis_commands(redis_server *s);
void    redis_reset_stats(redis_server *s); /* CONFIG RESETSTAT, SLOWLOG aside */
/* Error replies of this prefix, "NOSCRIPT". */
int64_t redis_errors(redis_server *s, const char *prefix);

/* The connected clients, without the control connection; the channels that have subscribers. */
int64_t redis_clients(redis_server *s);
int64_t redis_channels(redis_server *s);

#endif
