/* SPDX-License-Identifier: MIT */
/* The resolver thread and its caller share a reference-counted job. */
#include "base/io/resolve.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "base/error.h"
#include "base/os/wakeup.h"
#include "base/threads/fork_gate.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"

#define THREADS_MAX 16   /* per process, so that silent name servers do not cost threads for each try */
#define RETRY_MS 10      /* between tries to start a thread while at the limit */
#define FORK_WAIT_MS 250 /* a lookup that is older than this waits for a name server, and holds no lock */

struct hf__resolve {
    atomic_int       refs;
    hf__wakeup       done;
    atomic_bool      finished; /* set after list and error are written */
    struct addrinfo *list;
    int              error;
    char            *host, *port;
};

static atomic_int     thread_count;
static pthread_once_t forks_once = PTHREAD_ONCE_INIT;

/* glibc's resolver takes locks. A child that inherits one of them can never resolve a name. */
HF__FORK_GATE(fork_gate, .wait_ms = FORK_WAIT_MS, .counts_from_entry = true);

static const struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};

struct addrinfo *hf__resolve_numeric(const char *host, const char *port)
{
    struct addrinfo  numeric = hints;
    struct addrinfo *list = NULL;

    numeric.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV;
    return getaddrinfo(host, port, &numeric, &list) == 0 ? list : NULL;
}

static void unref(hf__resolve *resolve)
{
    if (atomic_fetch_sub(&resolve->refs, 1) != 1)
        return;
    if (resolve->list != NULL)
        freeaddrinfo(resolve->list);
    hf__wakeup_close(&resolve->done);
    free(resolve->host);
    free(resolve->port);
    free(resolve);
}

static void *call_resolver(void *arg)
{
    hf__resolve *resolve = arg;

    resolve->error = getaddrinfo(resolve->host, resolve->port, &hints, &resolve->list);
    return NULL;
}

/* glibc also takes the resolver's lock when a thread that has used it ends. Only a join tells when that is over. */
static void look_up(hf__resolve *resolve)
{
    pthread_t thread;

    hf__fork_gate_enter(&fork_gate);
    if (hf__thread_start(&thread, call_resolver, resolve, "hf-lookup") == 0)
        pthread_join(thread, NULL);
    else
        call_resolver(resolve);
    hf__fork_gate_leave(&fork_gate);
}

/*
 * The thread hf-resolve starts hf-lookup, which resolves one host name. It joins that thread, so that fork() can wait
 * for its end. The caller abandons both at its deadline.
 */
static void *run(void *arg)
{
    hf__resolve *resolve = arg;

    look_up(resolve);
    if (resolve->error != 0)
        resolve->list = NULL;
    atomic_store(&resolve->finished, true);
    hf__wakeup_set(&resolve->done);
    unref(resolve);
    atomic_fetch_sub(&thread_count, 1);
    return NULL;
}

/* A forked child does not inherit the threads. */
static void in_child(void)
{
    atomic_store(&thread_count, 0);
}

/* Runs before the first thread starts, because its caller may fork at once. */
static void watch_forks(void)
{
    hf__fork_gates_activate();
    pthread_atfork(NULL, NULL, in_child);
}

static int start_thread(hf__resolve *resolve)
{
    pthread_t thread;
    int       result;

    pthread_once(&forks_once, watch_forks);
    if (atomic_fetch_add(&thread_count, 1) >= THREADS_MAX) {
        atomic_fetch_sub(&thread_count, 1);
        return EAGAIN;
    }
    result = hf__thread_start(&thread, run, resolve, "hf-resolve");
    if (result == 0)
        pthread_detach(thread);
    else
        atomic_fetch_sub(&thread_count, 1);
    return result == EAGAIN ? ENOMEM : result;
}

hf__resolve *hf__resolve_start(const char *host, const char *port)
{
    hf__resolve *resolve = calloc(1, sizeof *resolve);
    int          result = ENOMEM;

    if (resolve == NULL)
        return NULL;
    atomic_init(&resolve->refs, 2); /* the caller's and the thread's */
    resolve->host = strdup(host);
    resolve->port = strdup(port);
    if (!hf__wakeup_open(&resolve->done))
        result = errno;
    else if (resolve->host != NULL && resolve->port != NULL)
        result = start_thread(resolve);
    if (result == 0)
        return resolve;
    atomic_store(&resolve->refs, 1);
    unref(resolve);
    errno = result;
    return NULL;
}

int hf__resolve_fd(const hf__resolve *resolve)
{
    return resolve->done.fd;
}

bool hf__resolve_take(hf__resolve *resolve, struct addrinfo **list, int *error)
{
    if (!atomic_load(&resolve->finished))
        return false;
    *list = resolve->list;
    *error = resolve->error;
    resolve->list = NULL;
    return true;
}

void hf__resolve_unref(hf__resolve *resolve)
{
    if (resolve != NULL)
        unref(resolve);
}

static bool wait_for_result(int fd, int stop_fd, int64_t deadline_us)
{
    struct pollfd fds[2] = {{.fd = fd, .events = POLLIN}, {.fd = stop_fd, .events = POLLIN}};
    int           ready;

    do
        ready = poll(fds, stop_fd > 0 ? 2 : 1, (int)hf__ms_until(deadline_us, hf__now_us()));
    while (ready < 0 && errno == EINTR);
    return ready > 0 && fds[0].revents != 0;
}

/* If the thread limit is reached, waits until a thread has ended. */
static hf__resolve *start_with_retry(const char *host, const char *port, int stop_fd, int64_t deadline_us)
{
    struct pollfd stop = {.fd = stop_fd, .events = POLLIN};
    hf__resolve  *resolve = hf__resolve_start(host, port);

    while (resolve == NULL && errno == EAGAIN && hf__now_us() < deadline_us) {
        if (poll(&stop, stop_fd > 0, RETRY_MS) > 0) {
            errno = EAGAIN;
            break;
        }
        resolve = hf__resolve_start(host, port);
    }
    return resolve;
}

struct addrinfo *hf__resolve_until(const char *host, const char *port, int stop_fd, int64_t deadline_us, hf_error *err)
{
    struct addrinfo *list = hf__resolve_numeric(host, port);
    hf__resolve     *resolve = list == NULL ? start_with_retry(host, port, stop_fd, deadline_us) : NULL;
    int              error = 0;

    if (list != NULL)
        return list;
    if (resolve == NULL) {
        hf__fail_sys(err, HF_EUNREACHABLE, errno, "the host name %s cannot be resolved now", host);
        return NULL;
    }
    wait_for_result(resolve->done.fd, stop_fd, deadline_us);
    if (!hf__resolve_take(resolve, &list, &error))
        hf__fail(err, HF_EUNREACHABLE, "the host name %s was not resolved in time: are the name servers reachable?",
                 host);
    else if (list == NULL)
        hf__fail(err, HF_EUNREACHABLE, "the host name %s does not resolve: %s", host, gai_strerror(error));
    hf__resolve_unref(resolve);
    return list;
}
