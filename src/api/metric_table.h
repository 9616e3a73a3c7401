/* SPDX-License-Identifier: MIT */
/* Code generated from src/api/metrics.toml by scripts/tools/write-tables. DO NOT EDIT. */
/* clang-format off */

#ifndef HF_API_METRIC_TABLE_H
#define HF_API_METRIC_TABLE_H

typedef struct family {
    const char *name, *type, *help, *label;
    const char *values[8]; /* nullptr follows the last */
} family;

static const family HELD = {"held", "gauge",
    "Grants held now.",
    "", {}};
static const family WAITING = {"waiting", "gauge",
    "Acquires in progress.",
    "", {}};
static const family UNANSWERED_ACQUIRES = {"unanswered_acquires", "gauge",
    "Acquires in progress whose last request got no reply.",
    "", {}};
static const family UNCONFIRMED_ACQUIRES = {"unconfirmed_acquires", "gauge",
    "Acquires in progress that wait for replicas.",
    "", {}};
static const family UNDELIVERED_RELEASES = {"undelivered_releases", "gauge",
    "Releases that have not reached the store yet.",
    "", {}};
static const family LINGER_SECONDS = {"linger_seconds", "gauge",
    "Time for which a minimum hold still needs this client.",
    "", {}};
static const family ACQUIRES = {"acquires", "counter",
    "Finished acquires.",
    "outcome", {"acquired", "reentered", "busy", "cancelled", "failed"}};
static const family RELEASED = {"released", "counter",
    "Grants released.",
    "", {}};
static const family LOST = {"lost", "counter",
    "Grants lost before their release.",
    "", {}};
static const family RENEWED = {"renewed", "counter",
    "Leases renewed.",
    "", {}};
static const family REQUESTS = {"requests", "counter",
    "Requests to the store. One renewal request covers many leases.",
    "operation", {"attempt", "release", "renew"}};
static const family UNRECORDED = {"unrecorded", "counter",
    "Runs and successes of jobs that could not be recorded.",
    "", {}};
static const family REQUEST_ERRORS = {"request_errors", "counter",
    "Requests to the store that failed.",
    "", {}};
static const family NOTIFICATIONS = {"notifications", "counter",
    "Notifications received from the store.",
    "", {}};
static const family WAIT_SECONDS = {"wait_seconds", "histogram",
    "Time from the call of an acquire to its grant.",
    "", {}};
static const family HOLD_SECONDS = {"hold_seconds", "histogram",
    "Time from a grant to its release.",
    "", {}};
static const family TRANSACTIONS = {"transactions", "counter",
    "Transactions by outcome.",
    "outcome", {"committed", "repeated", "stale", "busy", "retried", "unknown", "failed"}};
static const family TAKE_OVERS = {"take_overs", "counter",
    "Silent holders whose transaction this program has ended.",
    "", {}};
static const family PREFIX_WAITING = {"prefix_waiting", "gauge",
    "Callers that wait now, by the first part of the name.",
    "prefix", {}};
static const family PREFIX_WAITS = {"prefix_waits", "counter",
    "Finished waits, with any outcome.",
    "prefix", {}};
static const family PREFIX_WAIT_SECONDS = {"prefix_wait_seconds", "counter",
    "Time spent in finished waits.",
    "prefix", {}};

#endif
