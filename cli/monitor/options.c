/* SPDX-License-Identifier: MIT */
/* Parses the options of metrics and top, and opens their client. */
#include "monitor/options.h"

#include <getopt.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/duration.h"
#include "common/exit.h"
#include "common/help.h"
#include "common/log.h"
#include "common/option.h"
#include "common/secret.h"
#include "common/store.h"

#define DEFAULT_TIMEOUT_MS 5000
#define DURATION_MAX_MS 600000
#define COUNT_MAX 1000

const char *const sort_names[SORTS] = {"age", "waiters", "left", "name", "holder"};

static const struct option metrics_options[] = {
    {"output", required_argument, NULL, 'o'}, {"top", required_argument, NULL, 'n'},
    {"depth", required_argument, NULL, 'd'},  {"separators", required_argument, NULL, 'p'},
    {"label", required_argument, NULL, 'l'},  {"marks", no_argument, NULL, 'm'},
    {"store", required_argument, NULL, 'S'},  {"timeout", required_argument, NULL, 'T'},
    {"no-jobs", no_argument, NULL, 'J'},      {"schedule", required_argument, NULL, 'u'},
    {"help", no_argument, NULL, 'h'},         {NULL, 0, NULL, 0},
};

static const struct option top_options[] = {
    {"once", no_argument, NULL, '1'},
    {"sort", required_argument, NULL, 's'},
    {"reverse", no_argument, NULL, 'r'},
    {"interval", required_argument, NULL, 'i'},
    {"marks", no_argument, NULL, 'm'},
    {"store", required_argument, NULL, 'S'},
    {"timeout", required_argument, NULL, 'T'},
    {"help", no_argument, NULL, 'h'},
    {NULL, 0, NULL, 0},
};

static int parse_duration(const char *subcommand, const char *option, int64_t min_ms, int64_t *duration_ms)
{
    if (duration_parse(optarg, duration_ms) && *duration_ms >= min_ms && *duration_ms <= DURATION_MAX_MS)
        return -1;
    return log_usage(subcommand, "%s takes a duration from %gs to 10m, not '%s'", option, (double)min_ms / 1000,
                     optarg);
}

static int parse_count(const char *option, long min, size_t *count)
{
    char *end;
    long  value = strtol(optarg, &end, 10);

    if (end == optarg || *end != '\0' || value < min || value > COUNT_MAX)
        return log_usage("metrics", "%s takes a number from %ld to %d, not '%s'", option, min, COUNT_MAX, optarg);
    *count = (size_t)value;
    return -1;
}

/* The rename would replace a device or a link, such as /dev/stdout. */
static int parse_output(const char **output)
{
    struct stat file;

    if (*optarg == '\0' || (lstat(optarg, &file) == 0 && !S_ISREG(file.st_mode)))
        return log_usage("metrics", "--output takes a regular file, such as DIRECTORY/holdfast.prom, not '%s'", optarg);
    *output = optarg;
    return -1;
}

static int parse_schedule(const char **schedule)
{
    if (*schedule != NULL)
        return log_usage("metrics", "--schedule takes one file; join the files");
    *schedule = optarg;
    return -1;
}

static int parse_sort(enum sort *sort)
{
    for (*sort = 0; *sort < SORTS; ++*sort)
        if (strcmp(optarg, sort_names[*sort]) == 0)
            return -1;
    return log_usage("top", "--sort takes age, waiters, left, name or holder, not '%s'", optarg);
}

static int parse_option(struct monitor_options *options, const char *subcommand, int option)
{
    switch (option) {
    case 'S':
        return store_parse_option(subcommand, &options->store);
    case 'T':
        return parse_duration(subcommand, "--timeout", 10, &options->timeout_ms);
    case 'i':
        return parse_duration(subcommand, "--interval", 1000, &options->interval_ms);
    case 'n':
        return parse_count("--top", 0, &options->top);
    case 'd':
        return parse_count("--depth", 1, &options->depth);
    case 's':
        return parse_sort(&options->sort);
    case 'o':
        return parse_output(&options->output);
    case 'u':
        return parse_schedule(&options->schedule);
    case 'p':
        options->separators = optarg;
        return -1;
    case 'l':
        options->label = optarg;
        return -1;
    case 'm':
        options->marks = true;
        return -1;
    case 'J':
        options->no_jobs = true;
        return -1;
    case 'r':
        options->reverse = true;
        return -1;
    case '1':
        options->once = true;
        return -1;
    default:
        return log_help_hint(subcommand);
    }
}

static int parse(struct monitor_options *options, int argc, char **argv, const struct option *known, void (*help)(void))
{
    int option, code = -1;

    *options = (struct monitor_options){.separators = "/:", .depth = 1, .top = 20};
    while (code < 0 && (option = option_next(argc, argv, "h", known)) != -1) {
        if (option == 'h') {
            help();
            return CODE_OK;
        }
        code = parse_option(options, argv[0], option);
    }
    return code;
}

int monitor_parse_metrics(struct monitor_options *options, int argc, char **argv)
{
    int code = parse(options, argc, argv, metrics_options, help_metrics);

    if (code < 0 && optind < argc)
        return log_usage("metrics", "metrics takes no name: it reports on the whole store");
    if (code < 0 && options->no_jobs && options->schedule != NULL)
        return log_usage("metrics", "--no-jobs and --schedule exclude each other");
    return code;
}

int monitor_parse_top(struct monitor_options *options, int argc, char **argv)
{
    int code = parse(options, argc, argv, top_options, help_top);

    if (code < 0 && argc - optind > 1)
        return log_usage("top", "top takes one filter at most; quote a pattern, so that the shell does not expand it");
    if (code < 0 && options->once && options->interval_ms > 0)
        log_message("warning: --interval has no effect with --once");
    if (options->interval_ms == 0)
        options->interval_ms = 1000;
    options->filter = optind < argc ? argv[optind] : "";
    return code;
}

/* The library's default is too short for a scrape, but a time in the URL counts. */
static int64_t timeout_ms(const struct monitor_options *options)
{
    static const char *const spellings[] = {"server-timeout=", "server_timeout=", "servertimeout="};

    for (size_t i = 0; options->store != NULL && i < sizeof(spellings) / sizeof(spellings[0]); i++)
        if (strcasestr(options->store, spellings[i]) != NULL)
            return options->timeout_ms;
    return options->timeout_ms != 0 ? options->timeout_ms : DEFAULT_TIMEOUT_MS;
}

int monitor_open(hf_client **client, struct monitor_options *options)
{
    hf_error err;
    int      code = store_choose(&options->store, STORE_OR_LOCAL);

    *client = NULL;
    if (code >= 0)
        return code;
    bool removed = secret_was_removed(options->store);
    int  status = hf_open(client, options->store, HF_CLIENT_OPTIONS(.server_timeout_ms = timeout_ms(options)), &err);

    secret_wipe_environment();
    secret_remove(options->store);
    return status == HF_OK ? -1 : store_log_open_error(&err, removed);
}
