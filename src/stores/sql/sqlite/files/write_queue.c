/* SPDX-License-Identifier: MIT */
/* See write_queue.h. */
#include "stores/sql/sqlite/files/write_queue.h"

#include <fcntl.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/os/futex.h"
#include "base/time/clock.h"

#define PAGE_NAME ".write-queue"
#define QUEUE_PAGE_SIZE 4096

#define SLEEP_FIRST_US 30 /* a write transaction takes tens of microseconds */
#define SLEEPS_SHORT 9    /* number of doubling sleeps */
#define SLEEPS_TURN 5     /* the same for the client that has the turn; then SLEEP_TURN_US */
#define TRIES_TURN 40     /* after that, the lock's holder is probably stopped or descheduled */
#define SLEEP_TURN_US 1000
#define SLEEP_LONG_US (10 * HF_US_PER_MS)
#define SLEEP_QUEUE_US (200 * HF_US_PER_MS) /* a wake is lost if the process that should send it dies */
#define LONG_WAIT_US (10 * HF_US_PER_MS)
#define MAKE_AFTER_US (50 * HF_US_PER_MS)
#define MAP_RETRY_US (50 * HF_US_PER_MS) /* how often a client without the page looks for it */

/* Whether the file has the size of a page. With `make`, a shorter file is extended. */
static bool has_page_size(int fd, const hf__sqlite_path *path, bool make)
{
    static const char zeros[QUEUE_PAGE_SIZE];
    struct stat       st;

    if (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode))
        return false;
    return st.st_size >= QUEUE_PAGE_SIZE || (make && hf__sqlite_path_set_permissions(path, fd, false) == 0 &&
                                             pwrite(fd, zeros, QUEUE_PAGE_SIZE, 0) == QUEUE_PAGE_SIZE);
}

/* Maps the page if it exists. Only a client that has waited long creates it, so most databases never have one. */
static void map_page(hf__write_queue *queue, int64_t now_us, bool make)
{
    int   flags = O_RDWR | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK | (make ? O_CREAT : 0), fd;
    void *page = MAP_FAILED;

    if (queue->mapped != NULL || queue->fifos == NULL || now_us < queue->next_map_us || !hf__shared_futex_exists())
        return;
    queue->next_map_us = now_us + MAP_RETRY_US;
    fd = openat(queue->fifos->dir_fd, PAGE_NAME, flags, 0600);
    if (fd < 0)
        return;
    if (has_page_size(fd, queue->path, make))
        page = mmap(NULL, QUEUE_PAGE_SIZE, PROT_READ, MAP_SHARED, fd, 0);
    if (page == MAP_FAILED) {
        close(fd);
        return;
    }
    queue->mapped = page;
    queue->fd = fd;
}

void hf__write_queue_open(hf__write_queue *queue, const hf__fifos *fifos, const hf__sqlite_path *path)
{
    queue->fifos = fifos;
    queue->path = path;
    memcpy(&queue->id, fifos->self.client.bytes, sizeof queue->id);
}

void hf__write_queue_close(hf__write_queue *queue)
{
    if (queue->mapped == NULL)
        return;
    munmap(queue->mapped, QUEUE_PAGE_SIZE);
    close(queue->fd);
    queue->mapped = NULL;
}

void hf__write_queue_unlink(const hf__write_queue *queue)
{
    if (queue->mapped != NULL && hf__fifos_alone(queue->fifos))
        unlinkat(queue->fifos->dir_fd, PAGE_NAME, 0);
}

/* Returns false if there is no page, or its file was truncated. */
static bool read_page(hf__write_queue *queue)
{
    if (queue->mapped == NULL)
        return false;
    if (pread(queue->fd, &queue->page, sizeof queue->page, 0) == (ssize_t)sizeof queue->page)
        return true;
    hf__write_queue_close(queue);
    return false;
}

#define OFFSET(field) offsetof(hf__write_queue_page, field)

/* Writes the part of queue->page between two offsets to the file. A failure, as on a full disk, is ignored. */
static void publish(const hf__write_queue *queue, size_t from, size_t end)
{
    char bytes[sizeof queue->page]; /* gcc 16 warns if a pointer to one field is used to read several */

    memcpy(bytes, &queue->page, sizeof bytes);
    ssize_t written = pwrite(queue->fd, bytes + from, end - from, (off_t)from);
    (void)written;
}

/* Whether a time from the page is in the future. A time further ahead than any client would set is ignored. */
static bool is_ahead(int64_t until_us, int64_t now_us)
{
    return until_us > now_us && until_us <= now_us + 2 * SLEEP_QUEUE_US;
}

static bool has_turn(const hf__write_queue *queue)
{
    return queue->turn && queue->page.owner == queue->id;
}

static void take_turn(hf__write_queue *queue)
{
    queue->turn = true;
    queue->tries = 0;
    queue->page.owner = queue->id;
    publish(queue, OFFSET(owner), OFFSET(turns));
}

/* Sleeps until the time is over or this client gets the turn. */
static void sleep_for(hf__write_queue *queue, int64_t sleep_us)
{
    const struct timespec ts = hf__timespec(sleep_us);

    if (queue->mapped == NULL || has_turn(queue)) {
        nanosleep(&ts, NULL);
        return;
    }
    queue->seen = queue->page.turns;
    if (hf__shared_futex_wait(&queue->mapped->turns, queue->seen, sleep_us))
        take_turn(queue);
}

void hf__write_queue_enter(hf__write_queue *queue, int64_t deadline_us)
{
    int64_t now_us = hf__now_us();

    map_page(queue, now_us, false);
    if (read_page(queue) && is_ahead(queue->page.contended_us, now_us) && now_us + 2 * SLEEP_QUEUE_US < deadline_us)
        sleep_for(queue, SLEEP_QUEUE_US);
}

/* While turns are being passed on, this client waits for its own. Otherwise the writers may be clients that do not
 * use the page, so this client polls. It backs off, because many fast pollers would starve the writer. */
static int64_t choose_sleep(hf__write_queue *queue, int tries, int64_t now_us)
{
    bool    contended = queue->mapped != NULL && is_ahead(queue->page.contended_us, now_us);
    int64_t long_us = (now_us - queue->since_us) / 4;

    if (queue->mapped != NULL && has_turn(queue)) {
        int times = queue->tries++;
        return times < SLEEPS_TURN ? SLEEP_FIRST_US << times : times < TRIES_TURN ? SLEEP_TURN_US : SLEEP_LONG_US;
    }
    if (contended && queue->seen != queue->page.turns)
        return SLEEP_QUEUE_US;
    if (!contended && tries < SLEEPS_SHORT)
        return SLEEP_FIRST_US << tries;
    if (long_us < SLEEP_LONG_US)
        return SLEEP_LONG_US;
    return long_us < SLEEP_QUEUE_US ? long_us : SLEEP_QUEUE_US;
}

/* Publishes that this client is using its turn, and whether it has waited long. */
static void publish_wait(hf__write_queue *queue, int64_t now_us)
{
    hf__write_queue_page *page = &queue->page;

    if (has_turn(queue)) {
        page->turn_us = now_us + SLEEP_QUEUE_US;
        publish(queue, OFFSET(turn_us), OFFSET(contended_us));
    }
    if (now_us - queue->since_us > LONG_WAIT_US) {
        page->contended_us = now_us + 2 * SLEEP_QUEUE_US;
        publish(queue, OFFSET(contended_us), sizeof *page);
    }
}

bool hf__write_queue_wait(hf__write_queue *queue, int tries, int64_t deadline_us)
{
    int64_t now_us = hf__now_us(), left_us = deadline_us - now_us, sleep_us;

    if (left_us <= 0)
        return false;
    if (tries == 0)
        queue->since_us = now_us;
    if (now_us - queue->since_us > MAKE_AFTER_US)
        map_page(queue, now_us, true);
    if (read_page(queue))
        publish_wait(queue, now_us);
    sleep_us = choose_sleep(queue, tries, now_us);
    sleep_us = sleep_us / 2 + rand_r(&queue->seed) % sleep_us;
    sleep_for(queue, sleep_us < left_us ? sleep_us : left_us);
    return true;
}

void hf__write_queue_leave(hf__write_queue *queue)
{
    int64_t now_us = hf__now_us();

    if (!read_page(queue) || (!has_turn(queue) && is_ahead(queue->page.turn_us, now_us)))
        return;
    queue->turn = false;
    queue->page.turn_us = now_us + SLEEP_QUEUE_US;
    queue->page.turns++;
    publish(queue, OFFSET(turns), OFFSET(contended_us));
    if (hf__shared_futex_wake(&queue->mapped->turns))
        return;
    queue->page.turn_us = queue->page.contended_us = 0;
    publish(queue, OFFSET(turn_us), sizeof queue->page);
}
