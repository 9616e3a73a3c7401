/* SPDX-License-Identifier: MIT */
/*
 * The status line of a waiter, and its reports of an outage. The line is limited to one terminal row, because a wrapped
 * line could not be erased. With the default lease, and without a terminal or systemd, this sends no request.
 */
#include "run/waiting/display.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/duration.h"
#include "common/holder.h"
#include "common/log.h"
#include "common/store.h"
#include "common/text.h"
#include "run/systemd/notify.h"

#define FIRST_US INT64_C(300000) /* short waits show nothing */
#define REDRAW_US INT64_C(2000000)
#define STATUS_US INT64_C(10000000) /* between two lines for systemd */
#define STORE_US INT64_C(1000000)
#define IDLE_US INT64_C(11000000) /* just above the time between two attempts with the default lease */
#define OUTAGE_CHECKS 2           /* failed checks before an outage is reported: a single reply may be lost */

struct view {
    hf_holder holder;
    int64_t   holders;
    int64_t   place; /* position of this process in the queue */
    char      host[64];
};

static bool view_entry(const hf_entry *entry, void *arg)
{
    struct view *view = arg;

    if (entry->held && view->holders++ == 0)
        view->holder = entry->holder;
    if (!entry->held && entry->holder.pid == getpid() &&
        strncmp(entry->holder.host, view->host, sizeof(view->host) - 1) == 0)
        view->place = entry->place;
    return true;
}

static void query_holder(struct display *display)
{
    struct view view = {0};
    hf_error    err;
    char        place[48] = "", others[48] = "";

    gethostname(view.host, sizeof(view.host) - 1);
    free(display->summary);
    display->summary = NULL;
    if (hf_list(display->client, display->name, view_entry, &view, &err) != HF_OK)
        return;
    if (view.place > 0)
        snprintf(place, sizeof(place), ", place %" PRId64 " in the queue", view.place);
    if (view.holders > 1)
        snprintf(others, sizeof(others), " and %" PRId64 " more", view.holders - 1);
    char *holder = view.holders > 0 ? holder_format(&view.holder) : NULL;
    if (asprintf(&display->summary, "%s%s%s%s", holder != NULL ? "held " : "no longer held",
                 holder != NULL ? holder : "", others, place) < 0)
        display->summary = NULL;
    free(holder);
}

static const char *summary_of(const struct display *display)
{
    if (display->awaits_replicas)
        return "not confirmed by the replicas";
    return display->summary != NULL ? display->summary : "holder unknown";
}

static char *line(const struct display *display)
{
    char *text, waited[32];

    duration_format((clock_now_us() - display->began_us) / 1000, waited, sizeof(waited));
    if (asprintf(&text, "holdfast: waiting for %s (%s), %s, store %s", display->escaped_name, waited,
                 summary_of(display), display->store) < 0)
        return NULL;
    return text;
}

static void draw(struct display *display)
{
    struct winsize size = {0};
    char          *text = line(display);

    if (text == NULL)
        return;
    if (ioctl(STDERR_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_col < 2)
        size.ws_col = 80;
    text_truncate(hf_redact(text, strlen(text) + 1), size.ws_col - 1u);
    log_raw("\r\033[K");
    log_raw(text);
    free(text);
}

void display_begin(struct display *display, hf_client *client, const char *name, const char *escaped_name,
                   const char *store, bool verbose)
{
    bool terminal = isatty(STDERR_FILENO);

    *display = (struct display){.client = client, .name = name, .escaped_name = escaped_name, .store = store};
    display->live = terminal;
    display->once = verbose && !terminal;
    display->began_us = clock_now_us();
    display->next_us = display->live || display->once || notify_is_active() ? display->began_us + FIRST_US : INT64_MAX;
    display->asked_us = display->began_us;
    display->store_us = display->began_us + STORE_US;
}

/* Returns whether the store answers. The statistics show only an acquire that keeps retrying. A waiter with a long
 * lease sends nothing for minutes, and the short acquires of --queue end between two checks. In both cases this asks
 * the store. */
static bool probe_store(struct display *display)
{
    hf_snapshot stats = {.size = sizeof(stats)};
    int64_t     now = clock_now_us();

    hf_stats(display->client, &stats);
    bool doubtful = display->failed_checks > 0 || stats.server_errors != display->server_errors;
    if (stats.attempts != display->attempts)
        display->asked_us = now;
    display->attempts = stats.attempts;
    display->server_errors = stats.server_errors;
    display->awaits_replicas = stats.unconfirmed > 0;
    if (stats.unanswered > 0 || stats.unconfirmed > 0)
        return false;
    if (!doubtful && now - display->asked_us < IDLE_US)
        return true;
    display->asked_us = now;
    return !store_is_down(hf_list(display->client, display->name, view_entry, &(struct view){0}, NULL));
}

static void tell_systemd(const struct display *display)
{
    bool is_silent = display_store_is_down(display) && !display->awaits_replicas;

    notify_status("waiting for %s, %s, store %s", display->escaped_name,
                  is_silent ? "no answer from the store" : summary_of(display), display->store);
}

/* Reports the start and end of an outage. */
static void check_store(struct display *display)
{
    bool reported = display->failed_checks >= OUTAGE_CHECKS;

    display->failed_checks = probe_store(display) ? 0 : display->failed_checks + 1;
    display->store_us = clock_now_us() + STORE_US;
    if (reported == (display->failed_checks >= OUTAGE_CHECKS))
        return;
    tell_systemd(display);
    if (display->drawn)
        log_raw("\r\033[K");
    log_message("the store %s %s; still waiting for %s", display->store,
                reported                   ? "answers again"
                : display->awaits_replicas ? "answers, but its replicas do not confirm the grant"
                                           : "does not answer",
                display->escaped_name);
}

static void show(struct display *display)
{
    hf_snapshot stats = {.size = sizeof(stats)};

    hf_stats(display->client, &stats);
    display->awaits_replicas = stats.unconfirmed > 0;
    if (display->failed_checks == 0)
        query_holder(display);
    tell_systemd(display);
    if (display->once) {
        char *text = line(display);
        if (text != NULL)
            log_message("%s", text + strlen("holdfast: "));
        free(text);
        display->once = false;
    }
    if (!display->live) {
        display->next_us = notify_is_active() ? clock_now_us() + STATUS_US : INT64_MAX;
        return;
    }
    /* Skip the redraw while the terminal is stopped (Ctrl-S), so that lines do not pile up. */
    if (log_flush(0))
        draw(display);
    display->drawn = true;
    display->next_us = clock_now_us() + REDRAW_US;
}

int display_tick(struct display *display)
{
    int64_t now = clock_now_us();

    if (now >= display->store_us)
        check_store(display);
    if (now >= display->next_us)
        show(display);
    int64_t next = display->next_us < display->store_us ? display->next_us : display->store_us;
    now = clock_now_us();
    return next > now ? (int)((next - now) / 1000 + 1) : 0;
}

bool display_store_is_down(const struct display *display)
{
    return display->failed_checks >= OUTAGE_CHECKS;
}

void display_message(const struct display *display, const char *text)
{
    if (display->drawn)
        log_raw("\r\033[K");
    log_message("%s", text);
}

void display_end(struct display *display)
{
    if (display->drawn)
        log_raw("\r\033[K");
    free(display->summary);
    *display = (struct display){.next_us = INT64_MAX};
}
