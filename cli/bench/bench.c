/* SPDX-License-Identifier: MIT */
/* `holdfast bench`: parses the options, runs the scenarios in turn and prints the results. */
#include "bench/bench.h"

#include <errno.h>
#include <getopt.h>
#include <inttypes.h>
#include <langinfo.h>
#include <math.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <unistd.h>

#include "base/array.h"
#include "common/duration.h"
#include "common/exit.h"
#include "common/help.h"
#include "common/log.h"
#include "common/option.h"
#include "common/secret.h"
#include "common/store.h"
#include "common/subcommands.h"
#include "common/table.h"

#define SECONDS_MS 15000
#define SECONDS_MIN_MS 1000
#define SECONDS_MAX_MS 3600000
#define TIMEOUT_MIN_MS 10 /* the library's bounds */
#define TIMEOUT_MAX_MS 600000

static const struct bench_scenario scenarios[] = {
    {"mutex", 2, "acquire and release an uncontended mutex", bench_mutex},
    {"fair", 1, "the same with a fair mutex", bench_fair},
    {"reader", 1, "the same with a read lock", bench_reader},
    {"semaphore", 1, "the same with one of 10 permits", bench_semaphore},
    {"reentry", 1, "re-enter a lock that the thread holds", bench_reentry},
    {"names", 2, "hold up to 1,000 locks at once", bench_names},
    {"renewal", 2, "renew a held lock", bench_renewal},
    {"threads", 2, "8 threads, each with its own lock", bench_threads},
    {"handoff", 2, "hand a lock over between two processes", bench_handoff},
    {"herd", 2, "50 threads in two processes contend for one lock", bench_herd},
    {"waits", 2, "measure the cost of 20 idle waiters", bench_waits},
    {"service", 4, "many threads lock a new name for each order", bench_service},
    {"hot", 4, "many threads work under one name", bench_hot},
    {"zipf", 4, "the same with 100 names of unequal demand", bench_zipf},
};

#define SCENARIOS COUNT(scenarios)
#define SERVICE (SCENARIOS - 3) /* this and the later ones start many threads, and run only if they are named */

struct plan {
    char   *url;
    int64_t seconds_ms;
    int64_t timeout_ms;
    int     threads; /* 0: not given */
    bool    json;
    bool    chosen[SCENARIOS];
    int     shares; /* sum over the chosen scenarios */
};

/* ---- The command line -------------------------------------------------------------------------------------------- */

static int read_duration(const char *option, int64_t min_ms, int64_t max_ms, const char *range, int64_t *ms)
{
    if (duration_parse(optarg, ms) && *ms >= min_ms && *ms <= max_ms)
        return -1;
    return log_usage("bench", "%s takes a duration from %s, not '%s'", option, range, optarg);
}

static int read_threads(int *threads)
{
    char *end;
    long  number = strtol(optarg, &end, 10);

    if (*end != '\0' || number < 1 || number > BENCH_THREADS_MAX)
        return log_usage("bench", "--threads takes a number from 1 to %d, not '%s'", BENCH_THREADS_MAX, optarg);
    *threads = (int)number;
    return -1;
}

static int parse_option(struct plan *plan, int option)
{
    switch (option) {
    case 'S':
        return store_parse_option("bench", &plan->url);
    case 's':
        return read_duration("--seconds", SECONDS_MIN_MS, SECONDS_MAX_MS, "1s to 1h", &plan->seconds_ms);
    case 'T':
        return read_duration("--timeout", TIMEOUT_MIN_MS, TIMEOUT_MAX_MS, "10ms to 10m", &plan->timeout_ms);
    case 't':
        return read_threads(&plan->threads);
    case 'j':
        plan->json = true;
        return -1;
    case 'h':
        help_bench();
        return CODE_OK;
    default:
        return log_help_hint("bench");
    }
}

static int choose(struct plan *plan, const char *name)
{
    for (size_t i = 0; i < SCENARIOS; i++) {
        if (strcmp(scenarios[i].name, name) == 0) {
            plan->chosen[i] = true;
            return -1;
        }
    }
    return log_usage("bench", "unknown scenario '%s'", name);
}

static int parse(struct plan *plan, int argc, char **argv)
{
    static const struct option long_options[] = {
        {"store", required_argument, NULL, 'S'},
        {"seconds", required_argument, NULL, 's'},
        {"timeout", required_argument, NULL, 'T'},
        {"json", no_argument, NULL, 'j'},
        {"threads", required_argument, NULL, 't'},
        {"help", no_argument, NULL, 'h'},
        {NULL, 0, NULL, 0},
    };
    int  option, code = -1;
    bool takes_threads = false;

    *plan = (struct plan){.seconds_ms = SECONDS_MS};
    while (code < 0 && (option = option_next(argc, argv, "h", long_options)) != -1)
        code = parse_option(plan, option);
    for (int i = optind; code < 0 && i < argc; i++)
        code = choose(plan, argv[i]);
    for (size_t i = 0; i < SCENARIOS; i++) {
        plan->chosen[i] = plan->chosen[i] || (optind >= argc && i < SERVICE);
        takes_threads = takes_threads || (plan->chosen[i] && i >= SERVICE);
        plan->shares += plan->chosen[i] ? scenarios[i].share : 0;
    }
    if (code < 0 && plan->threads != 0 && !takes_threads)
        return log_usage("bench", "--threads applies only to the scenario 'service', 'hot' or 'zipf'; name one");
    if (code < 0 && plan->threads > BENCH_SERVICE_THREADS_MAX && plan->chosen[SERVICE])
        return log_usage("bench", "with 'service', --threads takes a number from 1 to %d", BENCH_SERVICE_THREADS_MAX);
    return code;
}

/* ---- The table --------------------------------------------------------------------------------------------------- */

static const struct table_column columns[] = {
    {"SCENARIO", TABLE_TEXT},     {"MEDIAN", TABLE_NUMBER}, {"P99", TABLE_NUMBER},
    {"PER SECOND", TABLE_NUMBER}, {"COUNT", TABLE_NUMBER},  {"REMARK", TABLE_PROSE},
};
static const struct table_column keys[] = {
    {"scenario", TABLE_TEXT},     {"count", TABLE_NUMBER}, {"median_us", TABLE_NUMBER}, {"p99_us", TABLE_NUMBER},
    {"per_second", TABLE_NUMBER}, {"bytes", TABLE_NUMBER}, {"attempts", TABLE_NUMBER},  {"cpu_us", TABLE_NUMBER},
    {"remark", TABLE_TEXT},       {"lacks", TABLE_TEXT},   {"threads", TABLE_NUMBER},   {"failed", TABLE_NUMBER},
    {"lost", TABLE_NUMBER},
};

static char *decimal(double number, int decimals)
{
    char *text;

    if (isnan(number))
        return NULL;
    return asprintf(&text, "%.*f", decimals, number) < 0 ? NULL : text;
}

static char *whole(int64_t number)
{
    return number < 0 ? NULL : cell_number(number);
}

static const char *dash(void)
{
    return strcmp(nl_langinfo(CODESET), "UTF-8") == 0 ? "\xe2\x80\x93" : "-";
}

/* Formats a time with three significant digits and a suitable unit. */
static char *format_time(double ns)
{
    static const char *const units[] = {"ns", "us", "ms", "s"};
    size_t                   unit = 0;
    char                    *text;

    if (isnan(ns))
        return strdup(dash());
    for (; ns >= 1000 && unit + 1 < COUNT(units); unit++)
        ns /= 1000;
    return asprintf(&text, "%.*f %s", ns < 10 ? 2 : ns < 100 ? 1 : 0, ns, units[unit]) < 0 ? NULL : text;
}

static void add_text_row(struct table *table, const struct bench_row *row)
{
    char *cells[COUNT(columns)] = {
        strdup(row->scenario),
        format_time(row->median_ns),
        format_time(row->p99_ns),
        isnan(row->per_second) ? strdup(dash()) : decimal(row->per_second, row->per_second < 100 ? 1 : 0),
        row->count < 0 ? strdup(dash()) : cell_number(row->count),
        cell_text(row->remark, strlen(row->remark), false),
    };

    table_row(table, cells);
}

static void add_json_row(struct table *table, const struct bench_row *row)
{
    char *remark = cell_text(row->remark, strlen(row->remark), true);
    char *cells[COUNT(keys)] = {
        strdup(row->scenario),
        whole(row->count),
        decimal(row->median_ns / 1000, 3),
        decimal(row->p99_ns / 1000, 3),
        decimal(row->per_second, 1),
        decimal(row->bytes, 0),
        decimal(row->attempts, 3),
        decimal(row->cpu_us, 1),
        row->unsupported ? NULL : remark,
        row->unsupported ? remark : NULL,
        whole(row->threads),
        whole(row->failed),
        whole(row->lost),
    };

    table_row(table, cells);
}

/* ---- Running ----------------------------------------------------------------------------------------------------- */

static struct bench_page    *page; /* for the signal handler */
static volatile sig_atomic_t ended_by;

static volatile sig_atomic_t store_is_open;

static void on_signal(int number)
{
    if (!store_is_open)
        _exit(CODE_SIGNAL + number);
    ended_by = number;
    atomic_store(&page->stop, true);
}

static void install_signal_handlers(void)
{
    static const int ours[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT};
    struct sigaction action = {.sa_handler = on_signal}, before;

    for (size_t i = 0; i < COUNT(ours); i++)
        if (sigaction(ours[i], NULL, &before) == 0 && before.sa_handler != SIG_IGN)
            sigaction(ours[i], &action, NULL);
}

static void show_progress(const struct bench_scenario *scenario, int number, int all)
{
    if (isatty(STDERR_FILENO))
        fprintf(stderr, "\r\033[K[%d/%d] %s: %s", number, all, scenario->name, scenario->label);
}

static void end_progress(void)
{
    if (isatty(STDERR_FILENO))
        fprintf(stderr, "\r\033[K");
}

static bool run_all(struct bench *bench, const struct plan *plan, struct table *table)
{
    int number = 0, all = 0;

    for (size_t i = 0; i < SCENARIOS; i++)
        all += plan->chosen[i];
    for (size_t i = 0; i < SCENARIOS; i++) {
        struct bench_row row = {.scenario = scenarios[i].name,
                                .count = -1,
                                .median_ns = NAN,
                                .p99_ns = NAN,
                                .per_second = NAN,
                                .bytes = NAN,
                                .attempts = NAN,
                                .cpu_us = NAN,
                                .threads = -1,
                                .failed = -1,
                                .lost = -1};
        if (!plan->chosen[i])
            continue;
        show_progress(&scenarios[i], ++number, all);
        bench->budget_ns = plan->seconds_ms * 1000000 / plan->shares * scenarios[i].share;
        atomic_store(&bench->page->over, false);
        if (!scenarios[i].run(bench, &row))
            return false;
        (plan->json ? add_json_row : add_text_row)(table, &row);
    }
    return true;
}

static void announce(const struct bench *bench, const struct plan *plan)
{
    char *store = store_describe(bench->client);

    log_message("benchmarking store %s for about %" PRId64
                " s, with up to 1,000 temporary locks whose names begin with '%s'",
                store != NULL ? store : "?", plan->seconds_ms / 1000, bench->prefix);
    free(store);
    if (plan->chosen[SERVICE])
        log_message("the scenario 'service' uses up to 100,000 names, whose fences the store may keep for a day");
}

/* Logs why the benchmark ended early, and returns the exit code. */
static int report_early_end(const struct bench *bench)
{
    hf_error unknown = {.status = HF_EEXHAUSTED, .text = "a scenario got no sample in its time; increase --seconds"};

    if (ended_by != 0) {
        log_message("interrupted");
        return CODE_SIGNAL + ended_by;
    }
    if (!atomic_load(&bench->page->failed))
        return log_error(&unknown);
    for (int i = 0; i < 1000 && !atomic_load(&bench->page->error_ready); i++)
        bench_sleep_ns(1000000);
    if (bench->page->error.status > 0) {
        log_message("cannot acquire or keep a benchmark lock: %s", bench->page->error.text);
        return CODE_STORE;
    }
    return log_error(&bench->page->error);
}

static int run_and_print(struct bench *bench, const struct plan *plan)
{
    struct table table;
    int          code = CODE_OK;

    if (!table_begin(&table, "bench", plan->json ? keys : columns, plan->json ? COUNT(keys) : COUNT(columns),
                     plan->json)) {
        log_message("out of memory");
        return CODE_SYSTEM;
    }
    bool ok = run_all(bench, plan, &table) && ended_by == 0;
    end_progress();
    if (!ok) {
        code = report_early_end(bench);
    } else if (!table_print(&table)) {
        log_message("cannot print the results");
        code = CODE_SYSTEM;
    }
    table_end(&table);
    return code;
}

static int bench_store(struct bench *bench, const struct plan *plan)
{
    hf_error err;
    bool     removed = secret_was_removed(plan->url);
    int      status = hf_open(
        &bench->client, plan->url,
        HF_CLIENT_OPTIONS(.watchdog_ms = bench_watchdog_ms(bench), .server_timeout_ms = plan->timeout_ms), &err);

    secret_wipe_environment();
    if (status != HF_OK)
        return store_log_open_error(&err, removed);
    store_is_open = true;
    bench->in_process = strncmp(hf_client_url(bench->client), "memory:", 7) == 0;
    announce(bench, plan);
    int code = run_and_print(bench, plan);
    if (hf_close(bench->client, BENCH_WAIT_MS) != HF_OK)
        log_message("a release was not delivered in time: the lock expires within %d s",
                    bench_watchdog_ms(bench) / 1000);
    return code;
}

static bool prepare(struct bench *bench)
{
    uint32_t number;

    page = mmap(NULL, sizeof(*page), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (page == MAP_FAILED || getrandom(&number, sizeof(number), 0) != sizeof(number))
        return false;
    bench->page = page;
    snprintf(bench->prefix, sizeof(bench->prefix), "holdfast-bench-%08" PRIx32 "-", number);
    return true;
}

int bench_main(int argc, char **argv)
{
    struct plan  plan;
    struct bench bench = {.channel = -1};
    int          code = parse(&plan, argc, argv);

    bench.threads = plan.threads;
    if (code < 0)
        code = store_choose(&plan.url, STORE_OR_LOCAL);
    if (code < 0 && (!prepare(&bench) || !bench_partner_start(&bench, plan.url, plan.timeout_ms))) {
        log_message("cannot start the second benchmark process: %s", strerror(errno));
        code = CODE_SYSTEM;
    }
    if (code < 0) {
        install_signal_handlers();
        code = bench_store(&bench, &plan);
        bench_partner_end(&bench);
    }
    secret_free(plan.url);
    return code;
}
