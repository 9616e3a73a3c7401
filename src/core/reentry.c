/* SPDX-License-Identifier: MIT */
/* The rules of re-entry. The core counts the levels; a store never sees them. */
#include "core/reentry.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/name.h"
#include "core/client.h"
#include "core/held_grant.h"
#include "core/lock.h"

#define SHOWN_NAME 100
#define SHOWN_HOLDER 300

void hf__entry_describe(hf__held_grant *held, int64_t now_us, hf_grant *grant)
{
    memset(grant, 0, sizeof *grant);
    grant->fence = held->fence;
    grant->lease_ms = held->claim.lease_ms;
    grant->left_ms = held->state == HF__GRANT_HELD ? hf__ms_until(held->deadline_us, now_us) : 0;
    grant->level = (int)(hf__held_grant_levels(held, HF_MODE_EXCLUSIVE) + hf__held_grant_levels(held, HF_MODE_SHARED));
    grant->votes = held->votes;
}

/* Returns HF_OK if the owner may re-enter. Otherwise sets *reason. */
static int check_reentry(hf__held_grant *held, const hf_lock *lock, int64_t now_us, const char **reason)
{
    if (hf__held_grant_is_lost(held, now_us)) {
        *reason = "the grant that this thread had has ended; release it first";
        return HF_LOST;
    }
    if (held->claim.kind != lock->kind) {
        *reason = "this thread holds the name as another kind of lock";
        return HF_ECONFLICT;
    }
    if (lock->mode == HF_MODE_EXCLUSIVE && held->claim.mode == HF_MODE_SHARED) {
        *reason = "this thread reads and asks to write: release the reader first";
        return HF_WOULD_DEADLOCK;
    }
    if (lock->mode == HF_MODE_EXCLUSIVE && hf__held_grant_levels(held, HF_MODE_EXCLUSIVE) == 0) {
        *reason = "this thread has let go of the writer: release the reader first";
        return HF_WOULD_DEADLOCK;
    }
    return HF_OK;
}

int hf__reenter(hf__held_grant *held, hf_lock *lock, int64_t now_us, hf_grant *grant, hf_error *err)
{
    char        name[SHOWN_NAME];
    const char *reason = "out of memory for another level";
    int         status = check_reentry(held, lock, now_us, &reason);

    if (status == HF_OK && !hf__held_grant_enter(held, lock, lock->mode))
        status = HF_EEXHAUSTED;
    if (status != HF_OK)
        return hf__fail(err, status, "\"%s\": %s", hf__name_show(lock->name, lock->name_len, name, sizeof name),
                        reason);
    held->client->stats.reentered++;
    hf__entry_describe(held, now_us, grant);
    return HF_OK;
}

/* Formats the known parts of "HOST pid 12 PROGRAM (NOTE) since TIME". The strings are escaped, because another
 * process wrote them. */
static void describe_holder(const hf_holder *holder, char *text, size_t size)
{
    char      host[80], program[48], note[80], since[32] = "";
    time_t    seconds = (time_t)(holder->since_ms / 1000);
    struct tm utc;

    hf__name_show(holder->host, strnlen(holder->host, sizeof holder->host), host, sizeof host);
    hf__name_show(holder->program, strnlen(holder->program, sizeof holder->program), program, sizeof program);
    hf__name_show(holder->note, strnlen(holder->note, sizeof holder->note), note, sizeof note);
    if (holder->since_ms > 0 && gmtime_r(&seconds, &utc) != NULL)
        strftime(since, sizeof since, " since %Y-%m-%d %H:%M:%SZ", &utc);
    if (host[0] == '\0' && holder->pid == 0)
        snprintf(text, size, "another owner%s", since);
    else
        snprintf(text, size, "%s pid %" PRId64 "%s%s%s%s%s%s", host, holder->pid, program[0] != '\0' ? " " : "",
                 program, note[0] != '\0' ? " (" : "", note, note[0] != '\0' ? ")" : "", since);
}

int hf__entry_busy(const hf_lock *lock, const hf_holder *holder, int64_t place, hf_error *err)
{
    char name[SHOWN_NAME], holder_text[SHOWN_HOLDER], queue[48] = "";

    hf__name_show(lock->name, lock->name_len, name, sizeof name);
    describe_holder(holder, holder_text, sizeof holder_text);
    if (place > 0)
        snprintf(queue, sizeof queue, "; place %" PRId64 " in the queue", place);
    hf__fail(err, HF_BUSY, "\"%s\" is held by %s%s", name, holder_text, queue);
    err->holder = *holder;
    return HF_BUSY;
}

int hf__entry_removed(const hf_lock *lock, hf_error *err)
{
    char name[SHOWN_NAME];

    return hf__fail(err, HF_CANCELLED, "the waiter for \"%s\" was removed by force (holdfast break, hf_break)",
                    hf__name_show(lock->name, lock->name_len, name, sizeof name));
}
