/* SPDX-License-Identifier: MIT */
/*
 * `run` shuts its socket down when the command has exited. The bytes that are in the pipe by then end the command's
 * output. The relay answers with their length when it has recorded them, and with FLUSHED when it has written them.
 * It runs only async-signal-safe code.
 */
#include "run/once/relay.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "run/process/helper.h"

#define FLUSHED INT32_MAX
#define RECORD_TIMEOUT_MS 30000
#define LAST_WRITE_MS 250 /* a stop must not turn a write that is about to end into lost output */
#define PIPE STDIN_FILENO /* the relay's descriptors, beside standard output */
#define SOCKET STDERR_FILENO

struct copy {
    struct relay_page *page;
    enum { RUNNING, RECORDING, FLUSHING, LINGERING } state;
    bool    closed;                /* the pipe is closed */
    int64_t received, total;       /* bytes read so far; bytes that the command wrote */
    size_t  written, filled;       /* positions in the buffer */
    char    buffer[HF_RESULT_MAX]; /* holds a whole record, so recording never waits for the reader */
};

static void read_pipe(struct copy *copy)
{
    char   *at = copy->buffer + copy->filled;
    ssize_t length = read(PIPE, at, sizeof(copy->buffer) - copy->filled);

    if (length > 0) {
        if (copy->received < HF_RESULT_MAX)
            memcpy(copy->page->record + copy->received, at, (size_t)length);
        copy->received += length;
        copy->page->length = copy->received < HF_RESULT_MAX ? (int)copy->received : HF_RESULT_MAX;
        copy->filled += (size_t)length;
    }
    /* Without a reader, the command may still fill its record. After that it gets SIGPIPE, as in any pipeline. */
    copy->closed = length <= 0 || (copy->page->write_errno != 0 && copy->received > HF_RESULT_MAX);
    if (copy->closed)
        close(PIPE);
}

/* Standard output is shared with other processes and must stay blocking. The alarm interrupts a write that blocks. */
static void write_output(struct copy *copy)
{
    alarm(1);
    ssize_t length = write(STDOUT_FILENO, copy->buffer + copy->written, copy->filled - copy->written);
    alarm(0);
    if (length >= 0) {
        copy->written += (size_t)length;
    } else if (errno != EINTR && errno != EAGAIN) {
        copy->page->write_errno = errno;
        copy->written = copy->filled;
    }
    if (copy->written == sizeof(copy->buffer))
        copy->written = copy->filled = 0;
}

static void command_exited(struct copy *copy)
{
    int unread = 0;

    if (!copy->closed)
        ioctl(PIPE, FIONREAD, &unread);
    copy->total = copy->received + unread;
    copy->state = RECORDING;
}

static bool is_drained(const struct copy *copy)
{
    struct pollfd input = {PIPE, POLLIN, 0};

    return copy->written == copy->filled && (copy->closed || (poll(&input, 1, 0) == 1 && input.revents == POLLHUP));
}

/* NFS reports a full disk only when a descriptor is closed. */
static void check_close(struct relay_page *page)
{
    int fd = dup(STDOUT_FILENO);

    if (fd >= 0 && close(fd) != 0)
        page->write_errno = errno;
}

static void report_progress(struct copy *copy)
{
    int64_t passed_on = copy->received - (int64_t)(copy->filled - copy->written);

    if (copy->state == RECORDING && (copy->received >= copy->total || copy->received >= HF_RESULT_MAX)) {
        helper_send(SOCKET, copy->total > HF_RESULT_MAX ? HF_RESULT_MAX + 1 : (int)copy->total);
        copy->state = FLUSHING;
    }
    if (copy->state == FLUSHING && (passed_on >= copy->total || is_drained(copy))) {
        check_close(copy->page);
        copy->page->needed = !is_drained(copy);
        helper_send(SOCKET, FLUSHED);
        copy->state = LINGERING;
    }
}

static _Noreturn void relay_loop(struct relay_page *page)
{
    struct copy copy = {.page = page};

    while (copy.state != LINGERING || !is_drained(&copy)) {
        struct pollfd fds[] = {
            {!copy.closed && copy.filled < sizeof(copy.buffer) ? PIPE : -1, POLLIN, 0},
            {copy.written < copy.filled ? STDOUT_FILENO : -1, POLLOUT, 0},
            {copy.state == RUNNING ? SOCKET : -1, POLLIN, 0},
        };
        poll(fds, 3, -1);
        if (fds[0].revents != 0)
            read_pipe(&copy);
        if (fds[1].revents != 0)
            write_output(&copy);
        if (fds[2].revents != 0)
            command_exited(&copy);
        report_progress(&copy);
    }
    _exit(0);
}

static void on_alarm(int number)
{
    (void)number;
}

/* The relay may outlive `once`, so it must keep no descriptor of the store. */
static void prepare(int input, int socket, long open_max)
{
    struct sigaction action = {.sa_handler = on_alarm};
    sigset_t         set;

    dup2(input, PIPE);
    dup2(socket, SOCKET);
    if (syscall(SYS_close_range, SOCKET + 1, ~0u, 0) != 0)
        for (int fd = SOCKET + 1; fd < open_max; fd++)
            close(fd);
    sigaction(SIGALRM, &action, NULL);
    sigemptyset(&set);
    sigaddset(&set, SIGALRM);
    sigprocmask(SIG_UNBLOCK, &set, NULL);
}

int relay_start(struct relay *relay)
{
    void *page = mmap(NULL, sizeof(*relay->page), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    long  open_max = sysconf(_SC_OPEN_MAX);
    int   ends[2];

    if (page == MAP_FAILED)
        return -1;
    relay->page = page;
    if (pipe2(ends, O_CLOEXEC) != 0)
        return -1;
    relay->pid = helper_fork("holdfast-relay", &relay->socket);
    if (relay->pid == 0) {
        prepare(ends[0], relay->socket, open_max);
        relay_loop(page);
    }
    close(ends[0]);
    if (relay->pid > 0)
        return ends[1];
    close(ends[1]);
    return -1;
}

int relay_record(struct relay *relay)
{
    shutdown(relay->socket, SHUT_WR);
    relay->recorded = true;
    return helper_receive(relay->socket, RECORD_TIMEOUT_MS);
}

static int await_flush(struct relay *relay, const struct signals *signals, int timeout_ms)
{
    struct pollfd fds[] = {{relay->socket, POLLIN, 0}, {signals->fd, POLLIN, 0}};
    int           answer = 0;

    shutdown(relay->socket, SHUT_WR);
    while (answer >= 0 && answer != FLUSHED) {
        if (poll(fds, 2, timeout_ms) == 0)
            return ETIME;
        if (fds[0].revents != 0)
            answer = helper_receive(relay->socket, 0);
        else if (poll(fds, 1, LAST_WRITE_MS) == 0 && signals_is_termination(signals, signals_next(signals)))
            return EINTR;
    }
    return answer == FLUSHED ? relay->page->write_errno : EIO;
}

int relay_flush(struct relay *relay, const struct signals *signals, int timeout_ms)
{
    if (!relay->flushed)
        relay->error = await_flush(relay, signals, timeout_ms);
    relay->flushed = relay->error != ETIME;
    return relay->error;
}

int relay_await_rest(struct relay *relay, int timeout_ms)
{
    if (relay->page->needed)
        helper_receive(relay->socket, timeout_ms); /* ends with the relay */
    if (relay->error == 0)
        relay->error = relay->page->write_errno;
    return relay->error;
}

int relay_finish(struct relay *relay, const struct signals *signals)
{
    int error = 0;

    if (relay->pid > 0) {
        error = relay_flush(relay, signals, -1);
        if (relay->page->needed || (error == EINTR && relay->recorded))
            close(relay->socket);
        else
            helper_end(relay->pid, relay->socket);
    }
    if (relay->page != NULL)
        munmap(relay->page, sizeof(*relay->page));
    *relay = (struct relay){0};
    return error;
}
