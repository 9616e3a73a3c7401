/* SPDX-License-Identifier: MIT */
/*
 * Preloaded into a program on Linux, this imitates the ways in which macOS differs and on which Holdfast depends. Each
 * function names the part of XNU, the kernel of macOS, that it follows.
 */
#include <dlfcn.h>
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <sqlite3.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define REAL(name) ((__typeof__(&(name)))dlsym(RTLD_NEXT, #name))
#define FILTERED (POLLIN | POLLOUT | POLLHUP | POLLRDHUP) /* POLLRDHUP stands for the POLLHUP of macOS */

/* poll_callback() in sys_generic.c: an error looks like the end of the stream, and is never writable. */
static short convert(short wanted, short found)
{
    if ((found & (POLLERR | POLLHUP)) == 0)
        return found;
    return (short)(POLLHUP | (wanted & POLLIN));
}

/* poll_nocancel() in sys_generic.c: a descriptor is watched only if its events select a filter. */
int poll(struct pollfd *fds, nfds_t count, int wait_ms)
{
    struct pollfd *watched = calloc(count + 1, sizeof *watched);

    if (watched == NULL)
        return -1;
    for (nfds_t i = 0; i < count; i++)
        watched[i] = (struct pollfd){.fd = fds[i].events & FILTERED ? fds[i].fd : -1, .events = fds[i].events};
    int ready = REAL(poll)(watched, count, wait_ms);
    for (nfds_t i = 0; i < count; i++)
        fds[i].revents = convert(fds[i].events, watched[i].revents);
    free(watched);
    return ready;
}

/* sosendcheck() in uipc_socket.c: with a full buffer, only the socket's own mode decides whether the call blocks. */
ssize_t send(int fd, const void *bytes, size_t count, int flags)
{
    return REAL(send)(fd, bytes, count, flags & ~MSG_DONTWAIT);
}

/* workq_threadmask in signalvar.h: the threads of libdispatch block all signals but faults and SIGPIPE. */
static void *work_queue(void *unused)
{
    sigset_t blocked;

    sigfillset(&blocked);
    sigdelset(&blocked, SIGPIPE);
    pthread_sigmask(SIG_SETMASK, &blocked, NULL);
    for (;;)
        pause();
    return unused;
}

/* dofilewrite() in sys_generic.c: SIGPIPE goes to any thread of the process. The library's own pipes have
 * F_SETNOSIGPIPE on macOS, so this covers only standard output. */
ssize_t write(int fd, const void *bytes, size_t count)
{
    ssize_t   written = REAL(write)(fd, bytes, count);
    pthread_t thread;

    if (written >= 0 || errno != EPIPE || fd != STDOUT_FILENO)
        return written;
    pthread_create(&thread, NULL, work_queue, NULL);
    kill(getpid(), SIGPIPE);
    errno = EPIPE;
    return -1;
}

/* Apple builds its SQLite with SQLITE_ENABLE_PERSIST_WAL. */
int sqlite3_open_v2(const char *file, sqlite3 **db, int flags, const char *vfs)
{
    int result = REAL(sqlite3_open_v2)(file, db, flags, vfs);
    int persists = 1;

    if (result == SQLITE_OK)
        sqlite3_file_control(*db, "main", SQLITE_FCNTL_PERSIST_WAL, &persists);
    return result;
}
