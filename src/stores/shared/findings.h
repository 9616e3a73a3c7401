/* SPDX-License-Identifier: MIT */
/* The findings of a check: how a store reports them, and those that do not depend on the kind of server. */
#ifndef HF_STORES_COMMON_FINDINGS_H
#define HF_STORES_COMMON_FINDINGS_H

#include <holdfast/store.h>

/* Clocks that differ by more are worth a finding. */
#define HF__CLOCKS_APART_US INT64_C(1000000)

/* Where findings go. */
typedef struct hf__findings {
    hf_finding_fn *each;
    void          *arg;
    const char    *label;   /* begins each text, to name one of several servers; may be NULL */
    bool           brief;   /* omits HF_FINE findings */
    bool           stopped; /* the callback wants no more */
} hf__findings;

hf__findings hf__findings_of(const hf_request *check);

/* Reports one finding, unless the callback has asked to stop. */
void hf__report(hf__findings *findings, int severity, const char *topic, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

/* Round trips that have read the server's wall clock. Zeroed, there are none. */
typedef struct hf__clock_probes {
    int     count;
    int64_t best_us, worst_us;
    int64_t ahead_us; /* the server's clock minus this machine's, from the fastest round trip */
} hf__clock_probes;

/* Call as soon as the reply is there. `sent_us` is from hf__now_us(), and `server_us` is above 0. */
void hf__clock_probes_add(hf__clock_probes *probes, int64_t sent_us, int64_t server_us);

/* The findings "round trip" and "clock". `risk` says what clocks that are far apart endanger; NULL: nothing. */
void hf__report_round_trip(hf__findings *findings, const hf__clock_probes *probes);
void hf__report_clock(hf__findings *findings, const hf__clock_probes *probes, const char *risk);

#endif
