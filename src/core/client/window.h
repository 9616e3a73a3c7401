/* SPDX-License-Identifier: MIT */
/*
 * The window limits how many attempts and releases a client has at its store. A server works them off in order, so a
 * long backlog there would delay renewals, and would spend the server's time on requests that have already timed out.
 * Further requests wait here instead, releases before attempts. Renewals do not pass through the window.
 *
 * The window usually has room for at least HF__WINDOW_ROOM requests. It grows while requests wait and replies are
 * quick, and shrinks when replies take much longer than the quickest ones.
 *
 * Requests may be stuck on one name or on one node of a cluster. So a full window still lets a probe through now and
 * then, and a reply frees the room of much older requests.
 *
 * A store may be too slow even for that room. Requests then time out, and their repetitions delay the renewals further.
 * So two different signs close together count as congestion: the room falls to a few requests, and grows from there.
 *
 * A new acquire waits here for at most its own wait plus three quarters of the server timeout. A release for which no
 * thread waits reports a failure after those three quarters, but the client still delivers it in the background.
 *
 * The members of a set that share one message (contract 36) count as one request, and do so only while there is room.
 *
 * All functions run under the client's mutex.
 */
#ifndef HF_CORE_WINDOW_H
#define HF_CORE_WINDOW_H

#include <stdbool.h>
#include <stdint.h>

#include <holdfast.h>

#define HF__WINDOW_ROOM 64

enum hf__window_rank { HF__WINDOW_RELEASE, HF__WINDOW_ATTEMPT, HF__WINDOW_RANKS };

enum hf__window_sign { HF__WINDOW_SLOW_REPLY, HF__WINDOW_TIMEOUT, HF__WINDOW_SLOW_RENEWAL, HF__WINDOW_SIGNS };

enum hf__window_state {
    HF__WINDOW_OUTSIDE,
    HF__WINDOW_WAITING,
    HF__WINDOW_ADMITTED,
    HF__WINDOW_OVERTAKEN, /* admitted, and no longer counted */
};

/* One request. All zero is an entry outside the window. */
typedef struct hf__window_entry hf__window_entry;
struct hf__window_entry {
    hf__window_entry *prev, *next;
    void (*wake)(hf__window_entry *entry); /* called when a waiting entry is admitted; NULL: it never waits */
    int64_t admitted_us;
    uint8_t rank, state;
    bool    without_backlog; /* the smallest window would have admitted it too */
};

/* All zero is an empty window. */
typedef struct hf__window {
    hf__window_entry *waiting[HF__WINDOW_RANKS], *admitted[HF__WINDOW_RANKS]; /* oldest first */
    unsigned          waiting_count, admitted_count;
    double            extra;                    /* the room beyond HF__WINDOW_ROOM; negative after congestion */
    int64_t           quickest_us;              /* the time for a reply without a backlog; 0: unknown */
    int64_t           admitted_us, answered_us; /* of the latest request and the latest reply */
    int64_t           sign_until_us[HF__WINDOW_SIGNS];
    int64_t           congested_until_us;
} hf__window;

/* Returns true if the request may be begun now. Otherwise it waits until entry->wake(). */
bool hf__window_enter(hf_client *client, hf__window_entry *entry, int rank, int64_t now_us);

/* Call after the request's completion, or to give up. Accepts an entry in any state. */
void hf__window_leave(hf_client *client, hf__window_entry *entry, bool answered, int64_t now_us);

[[nodiscard]] bool hf__window_has_room(const hf__window *window);

unsigned hf__window_least_room(const hf__window *window);
void     hf__window_note_sign(hf_client *client, int sign, int64_t now_us);

/* Returns when a request must stop waiting, because its reply could no longer be expected by deadline_us. */
int64_t hf__window_wait_until(const hf_client *client, int64_t deadline_us);

/* Says why a request has waited in vain. Returns HF_EUNREACHABLE. */
[[nodiscard]] int hf__window_fail(const hf_client *client, int64_t now_us, hf_error *err);

/* A part of the renewer's step. Admits what has room and a probe that is due, and returns when the next may be. */
int64_t hf__window_step(hf_client *client, int64_t now_us);

#endif
