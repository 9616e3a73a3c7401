/* SPDX-License-Identifier: MIT */
/*
 * Checks a log of records. A grant is valid from its entry until the earliest of its exit, the last deadline that
 * its holder saw, and the death of its process. These rules apply during that time:
 *
 *   overlaps       No two owners hold a name at once in conflicting modes. The weights of a semaphore never exceed
 *                  its limit.
 *   fence_errors   An exclusive grant's fence is higher than that of every earlier grant of the name. A shared
 *                  grant's fence is higher than that of every earlier exclusive grant. Fences are unique per name
 *                  and not 0.
 *   overlong       No grant reports more time than the requested lease.
 *   cut_short      A grant with RECORD_WHOLE_LEASE neither reports an end nor is lost within 4/5 of its lease. That
 *                  time counts from before the acquire, so a busy machine cannot break the rule.
 *   unrenewed      A renewed grant with RECORD_ONLY_STALLS is lost only if stalls took a quarter of its last lease.
 *   notified_late  A running holder learns of a loss, by callback or by its release, before the next holder enters.
 *                  A slack allows for scheduling delays.
 *   slow           No call takes longer than its wait plus one server timeout. The same slack applies, but at least
 *                  one second.
 *
 * An overlap is counted as `excused` if the store guarantees nothing for it:
 *
 *   -  Two majorities of independent servers have at least votes_a + votes_b - servers servers in common. The
 *      overlap is excused if that many servers lost data between the first request of either grant and the later
 *      entry. Data that a majority of the other servers also had does not count.
 *   -  A fault suspended the guarantee during that time (RECORD_SUSPEND).
 *   -  The wall clock by which the servers expire leases was set forward during that time (RECORD_CLOCK).
 *
 * A grant that had already expired when its holder first polled it is never valid. It appears only in the statistics
 * and in the check for duplicate fences.
 */
#ifndef HF_TORTURE_CHECKER_H
#define HF_TORTURE_CHECKER_H

#include <stdio.h>

#include "record.h"

typedef struct verdicts {
    /* Violations: each must be 0. */
    uint64_t overlaps;
    uint64_t fence_errors;
    uint64_t overlong;
    uint64_t cut_short;
    uint64_t unrenewed;
    uint64_t notified_late; /* losses reported later than the slack after the next grant */
    uint64_t slow;          /* calls that exceeded their time limit */
    uint64_t bad_records;   /* for example the exit of a grant without an entry */

    /* Violations outside the guarantee. */
    uint64_t excused;
    uint64_t fences_excused;

    /* Statistics. */
    uint64_t grants;
    uint64_t grants_of[4];     /* by mode */
    uint64_t expired_at_entry; /* expired when first polled */
    uint64_t busy;
    uint64_t failed;
    uint64_t updates;     /* accepted by the guarded counter */
    uint64_t refused;     /* rejected by it for a stale fence */
    uint64_t deaths;      /* processes killed */
    uint64_t deaths_held; /* of these: the process held a lock */
    uint64_t stops;
    uint64_t stops_held;
    uint64_t lost;                /* grants reported as lost */
    uint64_t lost_stopped;        /* of these: the holder was stopped */
    uint64_t lost_fixed;          /* of these: a fixed lease expired */
    uint64_t lost_other_stopped;  /* of these: a renewed lease, and only another process was stopped */
    uint64_t lost_otherwise;      /* of these: a renewed lease, and no stop; a slow machine or a bug */
    uint64_t notified;            /* losses that the callback reported */
    uint64_t notified_after_next; /* losses reported after the next grant */
    int64_t  suspended_us;        /* total time for which the guarantee was suspended for all processes */
    uint64_t suspensions;         /* times that the guarantee was suspended */
    uint64_t data_losses;         /* times that a server lost data */
    uint64_t clock_set;           /* times that the machine's clock was set forward */
    uint64_t votes[10];           /* grants by their number of votes */
    double   median_validity;     /* time left at the grant, divided by the lease */
} verdicts;

/* Checks the records. A loss may be reported notify_slack_ms after the next grant (< 0: unchecked). Prints the first
 * few violations to `out` (may be NULL). */
void checker_run(const record *all, size_t count, int64_t notify_slack_ms, verdicts *v, FILE *out);

/* Whether there is no violation inside the guarantee. */
bool checker_clean(const verdicts *v);

#endif
