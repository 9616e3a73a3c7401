/* SPDX-License-Identifier: MIT */
/*
 * What every test server needs: a port, a folder, and a process that dies with the thread that started it.
 * redis_server.h, dbserver.h and zkserver.h add the configuration and the protocol of each server.
 */
#ifndef HF_TESTS_SERVER_H
#define HF_TESTS_SERVER_H

#include <pwd.h>
#include <stdbool.h>
#include <sys/types.h>

/* The longest time that a server may take to start on a busy machine. */
#define SERVER_START_MS 90000

typedef struct server_process {
    const char *const   *argv;
    const char          *folder;      /* the output goes to the file "log" in it */
    const struct passwd *user;        /* NULL: the test's user */
    bool (*prepare)(const void *arg); /* optional; runs in the child before exec, and sets errno when it fails */
    const void *arg;
} server_process;

/* Returns -1 if fork() fails. A child that cannot run its program prints the reason and exits with 126. */
pid_t server_spawn(const server_process *process);

/* Switches the calling process to the user. NULL changes nothing. */
bool server_become(const struct passwd *user);

/* Sets LD_PRELOAD. That cannot hold a path with a space, so the library's folder goes into LD_LIBRARY_PATH. */
void server_preload(const char *library);

/* Both reap the process and set *pid to 0. A pid of 0 stands for a server that is not running. */
void server_kill(pid_t *pid);
bool server_exited(pid_t *pid);

/* Polls ready(arg) for SERVER_START_MS at most. False: the time is over, or the process has exited. */
bool server_await(pid_t *pid, bool (*ready)(void *arg), void *arg);

/* A free loopback port. Neither another test nor an outgoing connection takes it, even while the server is down. */
int server_port(void);

/* A socket that is connected to the loopback port, or -1. */
int server_connect(int port);

bool server_write_file(const char *folder, const char *name, const char *text);
void server_print_log(const char *folder);

/* Removes a file, or a folder with its contents. */
void remove_tree(const char *path);

#endif
