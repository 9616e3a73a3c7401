/* SPDX-License-Identifier: MIT */
/*
 * Messages on standard error, and the exit code for an error. A write can block indefinitely (a full pipe, Ctrl-S),
 * so a background thread does the writing while a lock is waited for or held.
 */
#include "common/log.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/exit.h"

/* Text queued for the writer thread, guarded by `lock`. */
static struct {
    pthread_mutex_t lock;
    pthread_cond_t  changed;
    bool            threaded;
    bool            writing; /* the thread has dequeued text and is still writing it */
    size_t          length;
    char            text[16384];
} queue = {.lock = PTHREAD_MUTEX_INITIALIZER};

int write_all(int fd, const char *text, size_t length)
{
    while (length > 0) {
        ssize_t       written = write(fd, text, length);
        struct pollfd writable = {fd, POLLOUT, 0};
        if (written >= 0) {
            text += written;
            length -= (size_t)written;
        } else if (errno == EAGAIN) {
            poll(&writable, 1, -1);
        } else if (errno != EINTR) {
            return errno;
        }
    }
    return 0;
}

static void *writer_main(void *arg)
{
    static char text[sizeof(queue.text)];

    pthread_mutex_lock(&queue.lock);
    for (;;) {
        while (queue.length == 0)
            pthread_cond_wait(&queue.changed, &queue.lock);
        size_t length = queue.length;
        memcpy(text, queue.text, length);
        queue.length = 0;
        queue.writing = true;
        pthread_mutex_unlock(&queue.lock);
        (void)write_all(STDERR_FILENO, text, length); /* a failure cannot be told to anybody */
        pthread_mutex_lock(&queue.lock);
        queue.writing = false;
        pthread_cond_broadcast(&queue.changed);
    }
    return arg;
}

bool log_start_thread(void)
{
    pthread_condattr_t monotonic;
    pthread_t          thread;
    sigset_t           all, before;

    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(&queue.changed, &monotonic);
    pthread_condattr_destroy(&monotonic);
    /* Only the main thread handles signals. */
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    int failed = pthread_create(&thread, NULL, writer_main, NULL);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (failed == 0)
        pthread_detach(thread);
    errno = failed;
    return queue.threaded = failed == 0;
}

bool log_flush(int64_t max_ms)
{
    struct timespec until;
    bool            written;

    if (!queue.threaded)
        return true;
    clock_gettime(CLOCK_MONOTONIC, &until);
    max_ms += until.tv_nsec / 1000000;
    until.tv_sec += max_ms / 1000;
    until.tv_nsec = max_ms % 1000 * 1000000 + until.tv_nsec % 1000000;
    pthread_mutex_lock(&queue.lock);
    while (!(written = queue.length == 0 && !queue.writing))
        if (pthread_cond_timedwait(&queue.changed, &queue.lock, &until) != 0)
            break;
    pthread_mutex_unlock(&queue.lock);
    return written;
}

void log_raw(const char *text)
{
    size_t length = strlen(text);

    if (!queue.threaded) {
        (void)write_all(STDERR_FILENO, text, length); /* a failure cannot be told to anybody */
        return;
    }
    pthread_mutex_lock(&queue.lock);
    /* If the queue is full, the text is dropped. */
    if (length <= sizeof(queue.text) - queue.length) {
        memcpy(queue.text + queue.length, text, length);
        queue.length += length;
        pthread_cond_broadcast(&queue.changed);
    }
    pthread_mutex_unlock(&queue.lock);
}

/* One write per line, so that the lines of several runs do not mix. */
static void log_line(const char *format, va_list args)
{
    static const char begin[] = "holdfast: ";
    char              text[2048];
    size_t            used = sizeof(begin) - 1, available = sizeof(text) - used - 1;

    memcpy(text, begin, used);
    if (vsnprintf(text + used, available, format, args) < 0)
        return;
    hf_redact(text + used, available);
    strcat(text, "\n");
    log_raw(text);
}

void log_message(const char *format, ...)
{
    va_list args;

    va_start(args, format);
    log_line(format, args);
    va_end(args);
}

int log_help_hint(const char *subcommand)
{
    fprintf(stderr, "Try 'holdfast%s%s --help'.\n", *subcommand != '\0' ? " " : "", subcommand);
    return CODE_USAGE;
}

int log_usage(const char *subcommand, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    log_line(format, args);
    va_end(args);
    return log_help_hint(subcommand);
}

int exit_code_of(int status)
{
    switch (status) {
    case HF_LOST:
        return CODE_LOST;
    case HF_EINVALID:
        return CODE_USAGE;
    case HF_EEXHAUSTED:
        return CODE_SYSTEM;
    default:
        return CODE_STORE;
    }
}

int log_error(const hf_error *err)
{
    log_message("%s", err->text);
    return exit_code_of(err->status);
}

int log_errno(const char *what)
{
    log_message("%s: %s", what, strerror(errno));
    return CODE_SYSTEM;
}
