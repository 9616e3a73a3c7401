/* SPDX-License-Identifier: MIT */

/*
 * A pre-fork server: prefork [STORE [PIDFILE]]. With a PIDFILE it becomes a daemon, and serves until SIGTERM.
 *
 * A client and its threads do not survive fork(). So call daemon() before hf_open(), and let each worker close the
 * client that it has inherited and open its own.
 */
#include "example.h"

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#define WORKERS 3

static hf_stop stop = HF_STOP_INIT;

static void on_sigterm(int number)
{
    (void)number;
    hf_stop_request(&stop);
}

static int work(hf_client *inherited, int argc, char *argv[])
{
    hf_close(inherited, 0); /* or this worker keeps the lock of a dead master */
    hf_client *client = example_open(argc, argv);
    hf_lock   *lock;
    hf_error   err;
    int        status;

    CHECK(hf_mutex(&lock, client, "server/request", NULL, &err));
    while ((status = hf_acquire_stoppable(lock, HF_FOREVER, &stop, NULL, &err)) == HF_OK) {
        usleep(10000); /* serves a request */
        CHECK(hf_release(lock, &err));
        if (argc < 3)
            break;
    }
    EXPECT(status == HF_OK || status == HF_CANCELLED);
    hf_free(lock);
    return hf_close(client, 1000) != HF_OK;
}

static void write_pid(const char *path)
{
    FILE *file = fopen(path, "w");

    EXPECT(file != NULL && fprintf(file, "%d\n", (int)getpid()) > 0 && fclose(file) == 0);
}

int main(int argc, char *argv[])
{
    EXPECT(argc < 3 || (daemon(1, 1) == 0 && (getpgrp() == getpid() || setpgid(0, 0) == 0))); /* musl forks twice */
    sigaction(SIGTERM, &(struct sigaction){.sa_handler = on_sigterm, .sa_flags = SA_RESTART}, NULL);
    hf_client *client = example_open(argc, argv);
    hf_lock   *master;
    hf_error   err;
    int        status;

    CHECK(hf_mutex(&master, client, "server/master", NULL, &err));
    CHECK(hf_acquire_stoppable(master, HF_FOREVER, &stop, NULL, &err)); /* a second server stands by here */
    for (int i = 0; i < WORKERS; i++) {
        pid_t pid = fork();
        EXPECT(pid >= 0);
        if (pid == 0)
            _exit(work(client, argc, argv));
    }
    if (argc >= 3)
        write_pid(argv[2]); /* the daemon leads a process group: kill -- -PID ends all its processes */
    for (int i = 0; i < WORKERS; i++)
        EXPECT(wait(&status) > 0 && status == 0);
    CHECK(hf_release(master, &err));
    hf_free(master);
    return hf_close(client, 1000) != HF_OK;
}
