/* SPDX-License-Identifier: MIT */
/*
 * See host.h. A pipe cannot be polled here, and always blocks. So each stream has a thread, and a buffer that the loop
 * and that thread fill and empty in turns. They take no lock: a buffer belongs to the side that fills it while its
 * length is 0, and to the other side afterwards.
 */
#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <winsock2.h>
#include <winternl.h>

#include "serve/host.h"

#define FINISH_WAIT_MS 2000

struct stream {
    HANDLE        file;
    HANDLE        turn; /* an event that wakes the thread */
    _Atomic DWORD length;
    atomic_bool   ended;
    char          bytes[65536];
};

static struct stream input, output;
static DWORD         input_taken; /* of its length */
static HANDLE        news;        /* an event that wakes the loop */
static HANDLE        parent;
static int           watched_fd = -1;

/* ---- The streams' threads ---- */

/* A read of no bytes is the end of a file, but a pipe also gives one for each write of no bytes. */
static DWORD read_some(void)
{
    DWORD count = 0;

    while (ReadFile(input.file, input.bytes, sizeof(input.bytes), &count, NULL))
        if (count > 0 || !PeekNamedPipe(input.file, NULL, 0, NULL, NULL, NULL))
            break;
    return count;
}

static void *run_input(void *unused)
{
    for (DWORD count; (count = read_some()) > 0;) {
        input.length = count;
        host_wake();
        WaitForSingleObject(input.turn, INFINITE);
    }
    input.ended = true;
    host_wake();
    return unused;
}

static bool write_all(DWORD length)
{
    for (DWORD done = 0, count; done < length; done += count)
        if (!WriteFile(output.file, output.bytes + done, length - done, &count, NULL) || count == 0)
            return false;
    return true;
}

static void *run_output(void *unused)
{
    while (!output.ended) {
        WaitForSingleObject(output.turn, INFINITE);
        if (!write_all(output.length))
            output.ended = true;
        output.length = 0;
        host_wake();
    }
    CloseHandle(output.file);
    return unused;
}

static bool start_stream(struct stream *stream, DWORD which, void *(*run)(void *))
{
    pthread_t thread;

    stream->file = GetStdHandle(which);
    stream->turn = CreateEventW(NULL, FALSE, FALSE, NULL);
    return stream->turn != NULL && pthread_create(&thread, NULL, run, NULL) == 0 && pthread_detach(thread) == 0;
}

/* ---- The start ---- */

bool host_reads_a_terminal(void)
{
    DWORD mode;

    return GetConsoleMode(GetStdHandle(STD_INPUT_HANDLE), &mode);
}

/* When the console is closed, Windows ends the process whatever this returns. */
static BOOL WINAPI ignore_event(DWORD event)
{
    (void)event;
    return TRUE;
}

void host_ignore_signals(void)
{
    SetConsoleCtrlHandler(ignore_event, TRUE);
}

bool host_prepare(void)
{
    news = CreateEventW(NULL, FALSE, FALSE, NULL);
    if (news != NULL && start_stream(&input, STD_INPUT_HANDLE, run_input) &&
        start_stream(&output, STD_OUTPUT_HANDLE, run_output))
        return true;
    errno = ENOMEM;
    return false;
}

/* ---- The loop ---- */

int64_t host_now_us(void)
{
    LARGE_INTEGER now, rate;

    QueryPerformanceCounter(&now);
    QueryPerformanceFrequency(&rate);
    return now.QuadPart / rate.QuadPart * 1000000 + now.QuadPart % rate.QuadPart * 1000000 / rate.QuadPart;
}

/* Windows counts in steps of 100 ns from 1601. */
int64_t host_wall_ms(void)
{
    const int64_t from_1601_to_1970_ms = INT64_C(11644473600000);
    FILETIME      now;

    GetSystemTimeAsFileTime(&now);
    return ((int64_t)now.dwHighDateTime << 32 | now.dwLowDateTime) / 10000 - from_1601_to_1970_ms;
}

/* Winsock sets the event only when data arrives, so this asks for what has come before. */
static bool is_readable(int fd)
{
    WSANETWORKEVENTS seen;

    if (fd != watched_fd && WSAEventSelect(fd, news, FD_READ) == 0)
        watched_fd = fd;
    WSAEnumNetworkEvents(fd, NULL, &seen);
    return WSAPoll(&(WSAPOLLFD){.fd = fd, .events = POLLIN}, 1, 0) > 0;
}

static struct host_events look(struct host_events wanted, int client_fd)
{
    return (struct host_events){.input = wanted.input && (input.length > 0 || input.ended),
                                .client = wanted.client && is_readable(client_fd)};
}

/* The output's thread always wakes the loop when it has made room. */
struct host_events host_wait(struct host_events wanted, int client_fd, int timeout_ms)
{
    struct host_events come = look(wanted, client_fd);

    if (come.input || come.client)
        return come;
    WaitForSingleObject(news, (DWORD)timeout_ms);
    return look(wanted, client_fd);
}

void host_wake(void)
{
    SetEvent(news);
}

ssize_t host_read(void *bytes, size_t size)
{
    bool  has_ended = input.ended; /* before the length, since the last bytes come first */
    DWORD length = input.length, count = (DWORD)MIN(size, length - input_taken);

    if (length == 0) {
        errno = EAGAIN;
        return has_ended ? 0 : -1;
    }
    memcpy(bytes, input.bytes + input_taken, count);
    input_taken += count;
    if (input_taken == length) {
        input.length = input_taken = 0;
        SetEvent(input.turn);
    }
    return count;
}

ssize_t host_write(const void *bytes, size_t count)
{
    bool is_busy = output.length > 0;

    if (is_busy || output.ended) {
        errno = is_busy ? EAGAIN : EPIPE;
        return -1;
    }
    count = MIN(count, sizeof(output.bytes));
    memcpy(output.bytes, bytes, count);
    output.length = (DWORD)count;
    SetEvent(output.turn);
    return (ssize_t)count;
}

bool host_finish_writing(void)
{
    int64_t until_us = host_now_us() + FINISH_WAIT_MS * INT64_C(1000);

    while (output.length > 0 && host_now_us() < until_us)
        WaitForSingleObject(news, FINISH_WAIT_MS / 10);
    return output.length == 0;
}

/* The thread closes the handle once it has written what it has. */
void host_hang_up(void)
{
    output.ended = true;
    SetEvent(output.turn);
}

/* ---- The parent ---- */

/* A process keeps its parent's pid even after that one's death. A handle tells of the death, and of no other's. */
bool host_watch_parent(int64_t pid)
{
    PROCESS_BASIC_INFORMATION self;

    if (NtQueryInformationProcess(GetCurrentProcess(), ProcessBasicInformation, &self, sizeof(self), NULL) != 0 ||
        (int64_t)self.InheritedFromUniqueProcessId != pid)
        return false;
    if (parent == NULL)
        parent = OpenProcess(SYNCHRONIZE, FALSE, (DWORD)pid);
    return parent != NULL;
}

bool host_parent_has_died(void)
{
    return WaitForSingleObject(parent, 0) == WAIT_OBJECT_0;
}
