// SPDX-License-Identifier: MIT
// Code generated from src/api/metrics.toml by scripts/tools/write-tables. DO NOT EDIT.

package holdfast.internal.metrics;

import java.util.List;

record MetricTable(String name, String type, String help, String label, List<String> values) {
    static final MetricTable HELD = new MetricTable("held", "gauge",
            "Grants held now.",
            "", List.of());
    static final MetricTable WAITING = new MetricTable("waiting", "gauge",
            "Acquires in progress.",
            "", List.of());
    static final MetricTable UNANSWERED_ACQUIRES = new MetricTable("unanswered_acquires", "gauge",
            "Acquires in progress whose last request got no reply.",
            "", List.of());
    static final MetricTable UNCONFIRMED_ACQUIRES = new MetricTable("unconfirmed_acquires", "gauge",
            "Acquires in progress that wait for replicas.",
            "", List.of());
    static final MetricTable UNDELIVERED_RELEASES = new MetricTable("undelivered_releases", "gauge",
            "Releases that have not reached the store yet.",
            "", List.of());
    static final MetricTable LINGER_SECONDS = new MetricTable("linger_seconds", "gauge",
            "Time for which a minimum hold still needs this client.",
            "", List.of());
    static final MetricTable ACQUIRES = new MetricTable("acquires", "counter",
            "Finished acquires.",
            "outcome", List.of("acquired", "reentered", "busy", "cancelled", "failed"));
    static final MetricTable RELEASED = new MetricTable("released", "counter",
            "Grants released.",
            "", List.of());
    static final MetricTable LOST = new MetricTable("lost", "counter",
            "Grants lost before their release.",
            "", List.of());
    static final MetricTable RENEWED = new MetricTable("renewed", "counter",
            "Leases renewed.",
            "", List.of());
    static final MetricTable REQUESTS = new MetricTable("requests", "counter",
            "Requests to the store. One renewal request covers many leases.",
            "operation", List.of("attempt", "release", "renew"));
    static final MetricTable UNRECORDED = new MetricTable("unrecorded", "counter",
            "Runs and successes of jobs that could not be recorded.",
            "", List.of());
    static final MetricTable REQUEST_ERRORS = new MetricTable("request_errors", "counter",
            "Requests to the store that failed.",
            "", List.of());
    static final MetricTable NOTIFICATIONS = new MetricTable("notifications", "counter",
            "Notifications received from the store.",
            "", List.of());
    static final MetricTable WAIT_SECONDS = new MetricTable("wait_seconds", "histogram",
            "Time from the call of an acquire to its grant.",
            "", List.of());
    static final MetricTable HOLD_SECONDS = new MetricTable("hold_seconds", "histogram",
            "Time from a grant to its release.",
            "", List.of());
    static final MetricTable TRANSACTIONS = new MetricTable("transactions", "counter",
            "Transactions by outcome.",
            "outcome", List.of("committed", "repeated", "stale", "busy", "retried", "unknown", "failed"));
    static final MetricTable TAKE_OVERS = new MetricTable("take_overs", "counter",
            "Silent holders whose transaction this program has ended.",
            "", List.of());
    static final MetricTable PREFIX_WAITING = new MetricTable("prefix_waiting", "gauge",
            "Callers that wait now, by the first part of the name.",
            "prefix", List.of());
    static final MetricTable PREFIX_WAITS = new MetricTable("prefix_waits", "counter",
            "Finished waits, with any outcome.",
            "prefix", List.of());
    static final MetricTable PREFIX_WAIT_SECONDS = new MetricTable("prefix_wait_seconds", "counter",
            "Time spent in finished waits.",
            "prefix", List.of());
    static final MetricTable AGENT_RESTARTS = new MetricTable("agent_restarts", "counter",
            "Agents started in place of one that had died.",
            "", List.of());
    static final MetricTable AGENTS_DOWN = new MetricTable("agents_down", "gauge",
            "Agents that have died and are not replaced yet, or do not answer.",
            "", List.of());
}
