/* SPDX-License-Identifier: MIT */
#ifndef HOLDFAST_ADMIN_H
#define HOLDFAST_ADMIN_H

/*
 * Administration: listing a store's locks, marks and jobs, breaking a lock, checking a store, and a client's
 * statistics. <holdfast.h> includes this header, and its rules for threads, return values and arguments hold here too.
 */

#ifndef HOLDFAST_H
#include <holdfast.h>
#endif

#ifdef __cplusplus
extern "C" {
#endif

/* ------------------------------------------------------------------ listings ---------------------------------- */

enum hf_kind { HF_KIND_MUTEX = 1, HF_KIND_RW = 2, HF_KIND_SEMAPHORE = 3 };
enum hf_mode { HF_MODE_EXCLUSIVE = 1, HF_MODE_SHARED = 2, HF_MODE_COUNTED = 3 };

/* One claim on a name, held or waiting. */
typedef struct hf_entry {
    const char *name; /* name_len bytes, not ended by NUL; valid during the callback */
    size_t      name_len;
    int         kind;  /* enum hf_kind */
    int         mode;  /* enum hf_mode */
    bool        held;  /* false: waiting */
    int64_t     place; /* of a waiter: 1 is next; 0 when held */
    int64_t     weight;
    int64_t     limit;
    int64_t     fence;
    char        claim[40]; /* the claim's id in hexadecimal, for hf_break() */
    int         votes;     /* on a majority store, the number of servers that have the claim; otherwise 0 */
    hf_holder   holder;
    bool        detached; /* held by a token: no process renews it */
} hf_entry;

/* Return false to stop. */
typedef bool hf_entry_fn(const hf_entry *entry, void *arg);

/* Calls `each` on the calling thread for every claim on `name` (NULL: on every name), ordered by name and then by
 * queue position. An entry may be out of date when it is reported. Returns HF_OK or a failure. A long listing is read
 * in pages. Each page may take one server timeout, and a failure may come after some entries were reported. */
HF_API int hf_list(hf_client *client, const char *name, hf_entry_fn *each, void *arg, hf_error *err);

/* The store's memory of the work under one name; see hf_once(). */
typedef struct hf_mark {
    const char *name; /* name_len bytes, not ended by NUL; valid during the callback */
    size_t      name_len;
    bool        done;  /* false: the last try has failed or is still running */
    int64_t     tries; /* grants so far; counted only if the callers give `tries` or a request, otherwise 1 */
    int64_t     fence; /* if done: of the grant that did the work */
    size_t      result_len;
    hf_holder   holder; /* of the last grant; since_ms is when the mark was written, left_ms how long it stays */
} hf_mark;

/* Return false to stop. */
typedef bool hf_mark_fn(const hf_mark *mark, void *arg);

/* Like hf_list(), for marks. A store without hf_once() has none. */
HF_API int hf_list_marks(hf_client *client, const char *name, hf_mark_fn *each, void *arg, hf_error *err);

/* `examined` counts the keys or rows that the store has passed so far. Return false to stop. */
typedef bool hf_progress_fn(int64_t examined, void *arg);

typedef struct hf_scan_options {
    uint32_t        size;     /* set by HF_SCAN_OPTIONS */
    const char     *prefix;   /* only the names that begin with this; NULL: all */
    const char     *name;     /* instead of a prefix: only this name and, if it is a job's, the names of its periods */
    hf_progress_fn *progress; /* called like `each`, between two pages; may be NULL */
} hf_scan_options;

#define HF_SCAN_OPTIONS(...) HF_MAKE_OPTIONS_(hf_scan_options, __VA_ARGS__)
#define HF_SCAN_OPTIONS_INIT {sizeof(hf_scan_options), NULL, NULL, NULL}

/* Like hf_list() and hf_list_marks() without a name, for a part of the store. `options` may be NULL. */
HF_API int hf_scan(hf_client *client, const hf_scan_options *options, hf_entry_fn *each, void *arg, hf_error *err);
HF_API int hf_scan_marks(hf_client *client, const hf_scan_options *options, hf_mark_fn *each, void *arg, hf_error *err);

/* ------------------------------------------------------------------ jobs -------------------------------------- */

enum hf_job_state {
    HF_JOB_EXPECTED = 1, /* it has not run yet */
    HF_JOB_RUNNING = 2,
    HF_JOB_SUCCEEDED = 3,
    HF_JOB_FAILED = 4,
    HF_JOB_GAVE_UP = 5, /* all tries of the current period have failed, or its output was lost */
    HF_JOB_MISSED = 6   /* it has not run in the current period, and is overdue or well past its scheduled time */
};

/* A job that has run with hf_once_options.every, or is expected to. The store remembers it for 100 periods, but 35 to
 * 366 days, and for 3 periods in any case. */
typedef struct hf_job {
    const char *name; /* name_len bytes, not ended by NUL; valid during the callback */
    size_t      name_len;
    char        every[16]; /* such as "day" or "15m"; "cron" for a cron expression */
    hf_period   begun;     /* of the last run; all zero if the job is only expected */
    hf_period   done;      /* of the last success; all zero if there is none */
    hf_holder   success;   /* its host and program; since_ms is its time */
    int64_t     due_ms;    /* since 1970: without another success by then, the job has missed a period */

    /* The host of the last run or success, if its clock was wrong; otherwise empty and 0. due_ms allows for that. */
    char    skewed_host[64];
    int64_t skew_ms; /* how far it was ahead of the store's clock; negative: behind */

    int     state;   /* enum hf_job_state */
    int64_t took_ms; /* the duration of the last success; -1: unknown */

    char cron[256]; /* the cron expression, for display and in a spelling of its own; empty if the job has none */
} hf_job;

/* Return false to stop. */
typedef bool hf_job_fn(const hf_job *job, void *arg);

/* Like hf_list(), for jobs. With a name it scans nothing. Each of its requests may take one server timeout. */
HF_API int hf_list_jobs(hf_client *client, const char *name, hf_job_fn *each, void *arg, hf_error *err);

enum hf_run_state {
    HF_RUN_RUNNING = 1,
    HF_RUN_SUCCEEDED = 2,
    HF_RUN_FAILED = 3,
    HF_RUN_LOST = 4, /* its lock ended before it did */
    HF_RUN_DIED = 5  /* it has not recorded an end: its process or machine died, or was cut off from the store */
};

typedef struct hf_run {
    char    period[32]; /* a label */
    char    host[64];   /* escape it before display */
    int64_t pid;
    int64_t start_ms;      /* since 1970, by the host's clock */
    int64_t took_ms;       /* -1: unknown */
    int     state;         /* enum hf_run_state */
    int     exit_code;     /* of hf_once_set_exit(); -1: none */
    int     signal_number; /* the same; 0: none */
    int64_t max_hold_ms;   /* of hf_options, if the run has reached that limit without a success; otherwise 0 */
} hf_run;

#define HF_RUNS_MAX 20

/* Return false to stop. */
typedef bool hf_run_fn(const hf_run *run, void *arg);

/* Reports a job's last HF_RUNS_MAX runs, the newest first. Runs of clients up to 0.3 are missing, except the last. */
HF_API int hf_list_runs(hf_client *client, const char *name, hf_run_fn *each, void *arg, hf_error *err);

/* The times at which a scheduler starts a job. Opaque and immutable, so threads may share it. */
typedef struct hf_timetable hf_timetable;

/*
 * `cron` is a cron expression of Debian, Kubernetes or Spring, such as "0 3 * * 1-5" or "@monthly";
 * docs/reference/cron.md has the rules. `zone` is as in hf_once_options.
 * `since` is a time in that zone, "2026-03-29" or "2026-03-29T14:30", before which nothing counts; it may be NULL.
 *
 * Returns HF_OK, HF_EINVALID or HF_EEXHAUSTED. hf_timetable_free() accepts NULL.
 */
HF_API int  hf_timetable_new(hf_timetable **timetable, const char *cron, const char *zone, const char *since,
                             hf_error *err);
HF_API void hf_timetable_free(hf_timetable *timetable);

/* In a strict timetable, each time needs a success of its own. Otherwise a check takes several times in one period for
 * retries if they look like that. Prefer a strict one, without the times of retries. */
HF_API void hf_timetable_set_strict(hf_timetable *timetable, bool strict);

/* Adds a timetable to the group of `other`, which is for the same job. A check of one member then counts no success
 * that belongs to a time of another. Free each member as usual, but not while a thread uses the group. */
HF_API void hf_timetable_join(hf_timetable *timetable, hf_timetable *other);

/* Returns the latest scheduled time that is not after at_ms, or 0 if there is none. Both count from 1970. */
HF_API int64_t hf_timetable_latest(const hf_timetable *timetable, int64_t at_ms);

/* What became of the period that contains a scheduled time. A job is late in all states but the first two. */
enum hf_due_state {
    HF_DUE_NOT_YET = 1, /* no scheduled time lies far enough back */
    HF_DUE_DONE = 2,
    HF_DUE_UNKNOWN = 3, /* the store does not know the job */
    HF_DUE_MISSED = 4,  /* no run is on record */
    HF_DUE_RUNNING = 5,
    HF_DUE_BLOCKED = 6, /* no run is on record, and another run or a lock holds the job's name */
    HF_DUE_FAILED = 7,  /* its last run has failed, lost its lock or died */
    HF_DUE_LOST_OUTPUT = 8
};

/* Whether a timetable's times pair up with the job's periods. A skipped time is HF_DUE_MISSED when it is due. */
enum hf_pairing {
    HF_PAIRING_FINE = 0,     /* also if several times in each period look like retries */
    HF_PAIRING_SKIPPED = 1,  /* some times share a period with the time before them, so their calls do nothing */
    HF_PAIRING_UNLISTED = 2, /* the job's own cron expression has times that the timetable lacks */
    HF_PAIRING_EXTRA = 3     /* a host with another zone or expression has run the job too; it is late in any state */
};

typedef struct hf_due {
    uint32_t size;  /* set by the caller to sizeof(hf_due); fields beyond it are left out */
    int      state; /* enum hf_due_state */
    bool     late;
    int64_t  scheduled_ms;  /* since 1970; 0 for HF_DUE_NOT_YET */
    char     scheduled[32]; /* the same on the timetable's clock, such as "2026-03-29 03:00 +0200" */
    char     period[32];    /* the label of the period that a call at that time is for; empty if the job is unknown */
    hf_run   run;           /* for HF_DUE_FAILED, the period's last run */
    int      pairing;       /* enum hf_pairing */
    char     unpaired[32];  /* one of those times, in the form of `scheduled`; empty for HF_PAIRING_FINE */
} hf_due;

/*
 * Takes the latest scheduled time that lies at least within_ms back, and tells whether the job's period which contains
 * that time is done. If the store has forgotten that period and a later one is done, it takes the oldest scheduled time
 * that the store remembers. If a job has only named past periods, and two scheduled runs show the same lag, the period
 * that lies so far back counts instead. Each request may take one server timeout. Returns HF_OK or a failure.
 */
HF_API int hf_check_job(hf_client *client, const char *name, const hf_timetable *timetable, int64_t within_ms,
                        hf_due *due, hf_error *err);

#define HF_MISSES_MAX 100

/* The same, but up to `misses` scheduled periods in a row may be undone. Such a period has its usual state, but is not
 * late. HF_DUE_UNKNOWN and HF_DUE_LOST_OUTPUT are always late. */
HF_API int hf_check_job_tolerating(hf_client *client, const char *name, const hf_timetable *timetable,
                                   int64_t within_ms, int misses, hf_due *due, hf_error *err);

/* Consecutive periods that are over, and have had no run. */
typedef struct hf_gap {
    char    first[32], last[32]; /* labels */
    int64_t start_ms, end_ms;    /* since 1970: the start of the first, and the end of the last */
} hf_gap;

/* Return false to stop. */
typedef bool hf_gap_fn(const hf_gap *gap, void *arg);

/* Reports the gaps between and after the runs of hf_list_runs(), the newest first. With a timetable, a gap begins and
 * ends with periods that contain a scheduled time. `timetable` may be NULL. */
HF_API int hf_list_gaps(hf_client *client, const char *name, const hf_timetable *timetable, hf_gap_fn *each, void *arg,
                        hf_error *err);

/* ------------------------------------------------------------------ repairs and checks ------------------------ */

/*
 * Removes the claim with this id by force. If claim is NULL, removes the name's grants but not its waiters. A holder
 * learns of the loss at its next renewal at the latest. A removed waiter gets HF_CANCELLED. `removed` may be NULL.
 * Returns HF_OK even if there was nothing to remove.
 *
 * Work that is done stays done; see hf_forget(). Breaking a job's name plus HF_JOB_INFIX takes it off the list of jobs.
 */
HF_API int hf_break(hf_client *client, const char *name, const char *claim, int64_t *removed, hf_error *err);

enum hf_severity {
    HF_FINE = 0,
    HF_NOTABLE = 1, /* worth knowing */
    HF_DANGER = 2   /* endangers locks */
};

/* A fact about a store that an operator should know, and its effect on locks. The text may quote the server, so
 * escape it before display. */
typedef struct hf_finding {
    int  severity; /* enum hf_severity */
    char topic[32];
    char text[300];
} hf_finding;

/* Return false to stop. */
typedef bool hf_finding_fn(const hf_finding *finding, void *arg);

/* Examines the store, changing no lock, and calls `each` for every finding on the calling thread. Returns HF_OK,
 * whatever was found, or a failure. */
HF_API int hf_check(hf_client *client, hf_finding_fn *each, void *arg, hf_error *err);

/* ------------------------------------------------------------------ statistics -------------------------------- */

/* bucket[i] counts values from 2^(i-1) to below 2^i microseconds. The last bucket also counts all larger values. */
typedef struct hf_histogram {
    uint64_t count;
    uint64_t sum_us;
    uint64_t bucket[32];
} hf_histogram;

/* Counters since hf_open(), and gauges of the current state. */
typedef struct hf_snapshot {
    uint32_t     size;        /* set by the caller to sizeof(hf_snapshot); counters beyond it are left out */
    uint32_t     holds;       /* gauge: grants held now */
    uint32_t     waiting;     /* gauge: acquires in progress */
    uint32_t     undelivered; /* gauge: releases that are still to be delivered */
    uint64_t     acquired;    /* grants from the store */
    uint64_t     reentered;   /* levels added by re-entry */
    uint64_t     busy;
    uint64_t     cancelled;
    uint64_t     failed; /* acquires that ended with a failure */
    uint64_t     released;
    uint64_t     lost;
    uint64_t     renewed;       /* claims renewed */
    uint64_t     renewals;      /* batches of renewals sent */
    uint64_t     attempts;      /* attempt requests begun */
    uint64_t     releases;      /* release requests begun */
    uint64_t     news;          /* notifications received from the store */
    uint64_t     server_errors; /* requests that failed */
    hf_histogram waited;        /* from the call of an acquire to its grant */
    hf_histogram held;          /* from grant to release */
    uint64_t     lingers_ms;    /* gauge: how long min_hold_ms still keeps names that hf_close() would free */
    uint64_t     unanswered;    /* gauge: acquires in progress whose last request the store did not answer */
    uint64_t     unrecorded;    /* runs and successes of jobs that could not be recorded for hf_list_jobs() */
    uint64_t     unconfirmed;   /* gauge: acquires in progress that wait for the store's replicas */
} hf_snapshot;

/* Fills *snapshot, whose size must be set. Cheap. */
HF_API int hf_stats(hf_client *client, hf_snapshot *snapshot);

/* Writes the same figures as OpenMetrics text, the way snprintf() does: at most `size` bytes including a NUL. Returns
 * the length of the whole text, or a status below 0. The text does not depend on the locale, and fits in 16 KiB.
 * `buffer` may be NULL if `size` is 0. Sends no request. */
HF_API int64_t hf_metrics(hf_client *client, char *buffer, size_t size);

#define HF_PREFIXES_MAX 41
#define HF_PREFIX_LABEL_SIZE 264

/* The waits for the names that have the same first part, such as "order" for "order:1001". */
typedef struct hf_prefix_waits {
    char     label[HF_PREFIX_LABEL_SIZE]; /* that part as printable UTF-8 */
    uint64_t waiting;                     /* gauge: callers that wait now */
    uint64_t waits;                       /* finished waits, with any outcome */
    uint64_t waited_us;                   /* their total time */
} hf_prefix_waits;

/* Fills up to `capacity` rows with the client's waits, or with this process's waits for transaction locks if `client`
 * is NULL. Returns the number of rows filled, which is at most HF_PREFIXES_MAX, or a status below 0. The first row has
 * the label "(other)", and counts the prefixes that have no row of their own. */
HF_API int hf_prefix_stats(hf_client *client, hf_prefix_waits rows[], size_t capacity);

/* The counters of this process's transactions and guards, which belong to no client. A forked child begins at 0. */
typedef struct hf_process_snapshot {
    uint32_t size; /* set by the caller to sizeof(hf_process_snapshot); counters beyond it are left out */
    uint64_t committed;
    uint64_t repeated; /* the key or the period was already done */
    uint64_t stale;    /* a guard has refused an attempt, or its lock was lost */
    uint64_t busy;
    uint64_t retried; /* attempts after a call's first */
    uint64_t unknown; /* HF_EINDOUBT */
    uint64_t failed;  /* any other error */
    uint64_t take_overs;
} hf_process_snapshot;

/* Fills *snapshot, whose size must be set. */
HF_API int hf_process_stats(hf_process_snapshot *snapshot);

/* Like hf_metrics(), for the whole process: the sum of these clients, the waits by prefix, and the transactions.
 * `count` may be 0. With one client or none, the text fits in 128 KiB. */
HF_API int64_t hf_process_metrics(hf_client *const clients[], size_t count, char *buffer, size_t size);

#ifdef __cplusplus
}
#endif

#endif
