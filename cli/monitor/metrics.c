/* SPDX-License-Identifier: MIT */
/*
 * `holdfast metrics`: the store seen from outside. All metrics are gauges, so the text is valid both as OpenMetrics and
 * in the older format that the textfile collector reads. A step that fails leaves its metrics out: 0 would be a lie.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/exit.h"
#include "common/exposition.h"
#include "common/job.h"
#include "common/log.h"
#include "common/schedule_file.h"
#include "common/secret.h"
#include "common/store.h"
#include "common/subcommands.h"
#include "monitor/clock.h"
#include "monitor/jobs.h"
#include "monitor/prefixes.h"

#define PROBE_NAME "holdfast-metrics-probe"
#define PROBES 3 /* the first may have to connect, or to load a script */
#define TOPICS_MAX 64

struct topic {
    char *label;
    int   severity; /* of its worst finding */
};

struct scrape {
    const struct monitor_options *options;
    char                         *store; /* the label */
    bool                          up, listed, checked, jobs_listed, exhausted;
    const struct schedule        *schedule;
    struct jobs                   jobs;
    int64_t                       round_trip_us, list_us;
    size_t                        names;
    struct prefixes               prefixes;
    int                           findings[HF_DANGER + 1]; /* by severity */
    struct topic                  topics[TOPICS_MAX];
    size_t                        topic_count;
};

/* ------------------------------------------------------------------ collecting -------------------------------- */

static int log_exhausted(void)
{
    log_message("out of memory");
    return CODE_SYSTEM;
}

static bool ignore_entry(const hf_entry *entry, void *arg)
{
    (void)entry;
    (void)arg;
    return false;
}

/* Listing one idle name is the cheapest request that every store has, and it takes no lock. */
static int probe(struct scrape *scrape, hf_client *client)
{
    hf_error err;

    for (int i = 0; i < PROBES; i++) {
        int64_t from_us = clock_us(CLOCK_MONOTONIC);
        if (hf_list(client, PROBE_NAME, ignore_entry, NULL, &err) != HF_OK)
            return log_error(&err);
        int64_t took_us = clock_us(CLOCK_MONOTONIC) - from_us;
        if (i == 0 || took_us < scrape->round_trip_us)
            scrape->round_trip_us = took_us;
    }
    scrape->up = true;
    return CODE_OK;
}

static bool add_name(struct scrape *scrape, const char *name, const struct usage *usage)
{
    scrape->exhausted = scrape->exhausted || !prefixes_add(&scrape->prefixes, name, usage, scrape->options);
    return !scrape->exhausted;
}

/* Marks are summed as they arrive, because there may be millions. */
static bool add_mark(const hf_mark *mark, void *scrape)
{
    struct usage usage = USAGE_NONE;
    char         name[HF_NAME_MAX + 1] = "";

    usage.done = mark->done;
    usage.undone = !mark->done;
    memcpy(name, mark->name, mark->name_len < HF_NAME_MAX ? mark->name_len : HF_NAME_MAX);
    return job_is_record(mark) || add_name(scrape, name, &usage);
}

static int list(struct scrape *scrape, hf_client *client)
{
    struct inventory inventory;
    hf_error         err;
    int64_t          from_us = clock_us(CLOCK_MONOTONIC);

    if (inventory_list(&inventory, client, false, &err) != HF_OK)
        return log_error(&err);
    scrape->names = inventory.count;
    for (size_t i = 0; i < inventory.count; i++)
        add_name(scrape, inventory.locks[i].name, &inventory.locks[i].usage);
    inventory_finish(&inventory);
    if (scrape->options->marks && hf_list_marks(client, NULL, add_mark, scrape, &err) != HF_OK)
        return log_error(&err);
    scrape->list_us = clock_us(CLOCK_MONOTONIC) - from_us;
    scrape->listed = !scrape->exhausted && prefixes_fold(&scrape->prefixes, scrape->options->top);
    return scrape->listed ? CODE_OK : log_exhausted();
}

/* Returns NULL if there is no space for a new topic. */
static struct topic *topic_for(struct scrape *scrape, const hf_finding *finding)
{
    char  *label = exposition_label(finding->topic, strnlen(finding->topic, sizeof(finding->topic)));
    size_t i = 0;

    if (label == NULL)
        return NULL;
    while (i < scrape->topic_count && strcmp(scrape->topics[i].label, label) != 0)
        i++;
    if (i == scrape->topic_count && i < TOPICS_MAX)
        scrape->topics[scrape->topic_count++].label = label;
    else
        free(label);
    return i < TOPICS_MAX ? &scrape->topics[i] : NULL;
}

static bool add_finding(const hf_finding *finding, void *arg)
{
    struct scrape *scrape = arg;
    struct topic  *topic = topic_for(scrape, finding);

    scrape->findings[finding->severity]++;
    if (topic != NULL && finding->severity > topic->severity)
        topic->severity = finding->severity;
    return true;
}

static int check(struct scrape *scrape, hf_client *client)
{
    hf_error err;

    scrape->checked = hf_check(client, add_finding, scrape, &err) == HF_OK;
    return scrape->checked ? CODE_OK : log_error(&err);
}

/* The check runs even if the list fails, because a finding may explain that failure. */
static int collect(struct scrape *scrape, hf_client *client)
{
    int code = probe(scrape, client);

    if (code != CODE_OK)
        return code;
    code = list(scrape, client);
    scrape->jobs_listed =
        code == CODE_OK && !scrape->options->no_jobs && jobs_list(&scrape->jobs, client, scrape->schedule);
    int check_code = check(scrape, client);
    return code != CODE_OK ? code : check_code;
}

/* ------------------------------------------------------------------ printing ---------------------------------- */

static double held(const struct usage *usage)
{
    return (double)usage->held;
}

static double waiting(const struct usage *usage)
{
    return (double)usage->waiting;
}

static double detached(const struct usage *usage)
{
    return (double)usage->detached;
}

static double holder_age(const struct usage *usage)
{
    return usage->held > 0 ? (double)usage->holder_age_ms / 1000 : 0;
}

static double waiter_age(const struct usage *usage)
{
    return usage->waiting > 0 ? (double)usage->waiter_age_ms / 1000 : 0;
}

static double done(const struct usage *usage)
{
    return (double)usage->done;
}

static double undone(const struct usage *usage)
{
    return (double)usage->undone;
}

static void print_gauge(FILE *out, const struct scrape *scrape, const char *name, double value, const char *help)
{
    exposition_family(out, name, help);
    fprintf(out, "%s{store=\"%s\"} " EXPOSITION_NUMBER "\n", name, scrape->store, value);
}

static void print_sample(FILE *out, const struct scrape *scrape, const char *name, const char *key, const char *label,
                         double value)
{
    fprintf(out, "%s{store=\"%s\",%s=\"%s\"} " EXPOSITION_NUMBER "\n", name, scrape->store, key, label, value);
}

/* A value below 0 is unknown, and has no sample. */
static void print_by_prefix(FILE *out, const struct scrape *scrape, const char *name,
                            double (*value)(const struct usage *), const char *help)
{
    exposition_family(out, name, help);
    for (size_t i = 0; i < scrape->prefixes.count; i++) {
        const struct prefix *prefix = &scrape->prefixes.all[i];
        if (value(&prefix->usage) >= 0)
            print_sample(out, scrape, name, "prefix", prefix->label, value(&prefix->usage));
    }
}

static void print_locks(FILE *out, const struct scrape *scrape)
{
    print_gauge(out, scrape, "holdfast_store_list_seconds", (double)scrape->list_us / 1e6, "Time to list all locks.");
    print_gauge(out, scrape, "holdfast_store_names", (double)scrape->names, "Names that are held or waited for.");
    print_by_prefix(out, scrape, "holdfast_store_held", held, "Grants held now.");
    print_by_prefix(out, scrape, "holdfast_store_detached", detached, "Grants held by a token.");
    print_by_prefix(out, scrape, "holdfast_store_waiting", waiting,
                    "Claims waiting now. On Redis, " STORE_HIDDEN_WAITERS_TEXT ".");
    print_by_prefix(out, scrape, "holdfast_store_oldest_holder_age_seconds", holder_age, "Age of the oldest holder.");
    print_by_prefix(out, scrape, "holdfast_store_oldest_waiter_age_seconds", waiter_age, "Age of the oldest waiter.");
    if (!scrape->options->marks)
        return;
    print_by_prefix(out, scrape, "holdfast_store_done_marks", done, "Names whose work is done.");
    print_by_prefix(out, scrape, "holdfast_store_undone_marks", undone, "Names whose last try failed or still runs.");
}

static void print_findings(FILE *out, const struct scrape *scrape)
{
    static const char *const severities[] = {"fine", "note", "danger"};
    static const char        counts[] = "holdfast_store_findings", topics[] = "holdfast_store_finding_severity";

    exposition_family(out, counts, "Findings of holdfast doctor.");
    for (int severity = HF_FINE; severity <= HF_DANGER; severity++)
        print_sample(out, scrape, counts, "severity", severities[severity], scrape->findings[severity]);
    exposition_family(out, topics, "Worst finding of a topic: 0 is fine, 1 a note, 2 a danger.");
    for (size_t i = 0; i < scrape->topic_count; i++)
        print_sample(out, scrape, topics, "topic", scrape->topics[i].label, scrape->topics[i].severity);
}

static void print_scrape(FILE *out, const void *arg)
{
    const struct scrape *scrape = arg;

    print_gauge(out, scrape, "holdfast_store_up", scrape->up, "1 if the store answered.");
    print_gauge(out, scrape, "holdfast_store_scrape_success", scrape->listed && scrape->checked,
                "1 if both the list and the check succeeded.");
    print_gauge(out, scrape, "holdfast_store_scrape_timestamp_seconds", (double)time(NULL), "Time of this scrape.");
    if (scrape->up)
        print_gauge(out, scrape, "holdfast_store_round_trip_seconds", (double)scrape->round_trip_us / 1e6,
                    "Time to look up one idle name.");
    if (scrape->listed)
        print_locks(out, scrape);
    if (scrape->listed && !scrape->options->no_jobs)
        print_gauge(out, scrape, "holdfast_store_jobs_listed", scrape->jobs_listed, "1 if periodic jobs were listed.");
    if (scrape->jobs_listed)
        jobs_print(out, &scrape->jobs, scrape->store);
    if (scrape->checked)
        print_findings(out, scrape);
    fputs("# EOF\n", out);
}

/* The label must stay the same when the store is down, so it cannot come from hf_client_url(). */
static char *store_label(const struct monitor_options *options)
{
    const char *url = options->store != NULL && *options->store != '\0' ? options->store : "sqlite:";

    if (options->label != NULL)
        return exposition_label(options->label, strlen(options->label));
    return exposition_escape(url, strlen(url)); /* it has lost its password, and keeps its user */
}

/* Returns `code`, unless the output fails. */
static int publish(struct scrape *scrape, int code)
{
    const char *path = scrape->options->output;
    int         error;

    if ((scrape->store = store_label(scrape->options)) == NULL)
        return log_exhausted();
    if (path != NULL) {
        error = exposition_save(path, print_scrape, scrape);
    } else {
        print_scrape(stdout, scrape);
        error = fflush(stdout) != 0 || ferror(stdout) ? errno : 0;
    }
    if (error == 0)
        return code;
    log_message("cannot write to %s: %s", path != NULL ? path : "standard output", strerror(error));
    return CODE_SYSTEM;
}

static int scrape_store(struct monitor_options *options, const struct schedule *schedule)
{
    struct scrape scrape = {.options = options, .schedule = schedule};
    hf_client    *client;
    int           code = monitor_open(&client, options);

    /* A malformed URL must not become a label: its password may not have been recognized. */
    if (code == CODE_USAGE)
        return code;
    code = publish(&scrape, code < 0 ? collect(&scrape, client) : code);
    hf_close(client, 0);
    jobs_finish(&scrape.jobs);
    prefixes_finish(&scrape.prefixes);
    for (size_t i = 0; i < scrape.topic_count; i++)
        free(scrape.topics[i].label);
    free(scrape.store);
    return code;
}

int metrics_main(int argc, char **argv)
{
    struct monitor_options options;
    struct schedule        schedule = {0};
    int                    code = monitor_parse_metrics(&options, argc, argv);

    if (code < 0)
        code = schedule_load(&schedule, options.schedule);
    if (code < 0)
        code = scrape_store(&options, &schedule);
    schedule_finish(&schedule);
    secret_free(options.store);
    return code;
}
