/* SPDX-License-Identifier: MIT */
/* Private ZooKeeper servers on loopback ports, with short ticks. A server dies with the thread that started it. */
#ifndef HF_TESTS_ZKSERVER_H
#define HF_TESTS_ZKSERVER_H

#include <stdbool.h>
#include <sys/types.h>

#define ZK_ENSEMBLE_SIZE 3

typedef struct zk_server {
    pid_t pid;
    int   port;
    char  dir[4300];
    int   tick_ms;
    int   sweep_ms;
} zk_server;

/* Starts a server in a new folder and waits until it serves. Prints the reason of a failure. tick_ms 0 means 200.
 * The server keeps empty containers: a create whose reply a test drops must find its parent. */
bool zk_server_start(zk_server *server, const char *dir, int tick_ms);

/* The same with the default tick, and with more lines for zoo.cfg. */
bool zk_server_start_with(zk_server *server, const char *dir, const char *settings);

/* Starts an ensemble of three and waits for its leader. The ensemble removes empty containers every two seconds. Its
 * servers give up a peer that is silent for ten ticks. `settings` are more lines for zoo.cfg. */
bool zk_ensemble_start(zk_server servers[ZK_ENSEMBLE_SIZE], const char *dir, int tick_ms, const char *settings);

/* Restarts the server with the same port and data. */
bool zk_server_restart(zk_server *server);

/* Restarts the server with the same port and no data. */
bool zk_server_restart_empty(zk_server *server);

void zk_server_kill(zk_server *server); /* SIGKILL, and reaped; its folder stays */
void zk_server_stop(zk_server *server); /* kills the server and removes its folder */
void zk_server_freeze(const zk_server *server);
void zk_server_thaw(const zk_server *server);

/* Asks a four-letter word; the answer is cut to `size`. False: no answer within two seconds. */
bool zk_server_query(const zk_server *server, const char *word, char *answer, int size);

/* A value of `mntr`, such as "zk_packets_received". -1: there is no such value. */
long long zk_server_stat(const zk_server *server, const char *key);

#endif
