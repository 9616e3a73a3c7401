/* SPDX-License-Identifier: MIT */
/* hf_force() blocks, so a second thread reads the signals meanwhile. */
#include "run/waiting/force.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

struct watcher {
    const struct signals *signals;
    int                   done[2]; /* a pipe that is closed when the wait is over */
    hf_stop               stop;
    int                   ended_by;
};

static void *watch_signals(void *arg)
{
    struct watcher *watcher = arg;
    struct pollfd   fds[] = {{watcher->signals->fd, POLLIN, 0}, {watcher->done[0], POLLIN, 0}};

    while (watcher->ended_by == 0 && fds[1].revents == 0) {
        poll(fds, 2, -1);
        int number = signals_next(watcher->signals);
        if (!signals_is_reload(watcher->signals, number))
            watcher->ended_by = number;
    }
    hf_stop_request(&watcher->stop);
    return NULL;
}

static int fail_to_watch(int error, hf_error *err)
{
    *err = (hf_error){.status = HF_EEXHAUSTED, .sys = error};
    snprintf(err->text, sizeof(err->text), "cannot watch for signals during --force: %s", strerror(error));
    return err->status;
}

int force_forget(hf_lock *lock, int64_t wait_ms, const struct signals *signals, int *ended_by, hf_error *err)
{
    struct watcher watcher = {.signals = signals, .stop = HF_STOP_INIT};
    pthread_t      thread;

    *ended_by = 0;
    if (pipe2(watcher.done, O_CLOEXEC) != 0)
        return fail_to_watch(errno, err);
    int error = pthread_create(&thread, NULL, watch_signals, &watcher);
    int status = error == 0 ? hf_force(lock, wait_ms, &watcher.stop, err) : fail_to_watch(error, err);
    close(watcher.done[1]);
    if (error == 0)
        pthread_join(thread, NULL);
    close(watcher.done[0]);
    *ended_by = watcher.ended_by;
    return status;
}
