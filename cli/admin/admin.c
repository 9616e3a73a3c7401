/* SPDX-License-Identifier: MIT */
/* Parses the options of the administrative subcommands, and opens their client. */
#include "admin/admin.h"

#include <getopt.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/clock.h"
#include "common/duration.h"
#include "common/log.h"
#include "common/option.h"
#include "common/secret.h"

#define TIMEOUT_MIN_MS 10 /* the library's bounds */
#define TIMEOUT_MAX_MS 600000
#define RETRY_MS 250

static const struct option long_options[] = {
    {"json", no_argument, NULL, 'j'},
    {"names", no_argument, NULL, 'n'},
    {"null", no_argument, NULL, '0'},
    {"claim", required_argument, NULL, 'c'},
    {"yes", no_argument, NULL, 'y'},
    {"store", required_argument, NULL, 'S'},
    {"timeout", required_argument, NULL, 'T'},
    {"polite", no_argument, NULL, 'p'},
    {"marks", no_argument, NULL, 'm'},
    {"no-marks", no_argument, NULL, 'M'},
    {"lease", required_argument, NULL, 'l'},
    {"fence", no_argument, NULL, 'f'},
    {"help", no_argument, NULL, 'h'},
    {"stamp", no_argument, NULL, 's'},
    {"follow", no_argument, NULL, 'F'},
    {"deadlocks", no_argument, NULL, 'd'},
    {"guards", required_argument, NULL, 'G'},
    {"production", no_argument, NULL, 'P'},
    {"no-store", no_argument, NULL, 'N'},
    {"accept", required_argument, NULL, 'A'},
    {"wait", required_argument, NULL, 'w'},
    {"conflict-exit-code", required_argument, NULL, 'E'},
    {"check", no_argument, NULL, 'C'},
    {"expect", no_argument, NULL, 'x'},
    {"forget", no_argument, NULL, 'g'},
    {"every", required_argument, NULL, 'e'},
    {"zone", required_argument, NULL, 'z'},
    {"offset", required_argument, NULL, 'o'},
    {"schedule", required_argument, NULL, 'u'},
    {NULL, 0, NULL, 0},
};

static int parse_timeout(struct admin_options *options)
{
    if (duration_parse(optarg, &options->timeout_ms) && options->timeout_ms >= TIMEOUT_MIN_MS &&
        options->timeout_ms <= TIMEOUT_MAX_MS)
        return -1;
    return log_usage(options->subcommand, "--timeout takes a duration from 10ms to 10m, not '%s'", optarg);
}

static int parse_lease(struct admin_options *options)
{
    if (duration_parse(optarg, &options->lease_ms) && options->lease_ms >= HF_LEASE_MIN_MS &&
        options->lease_ms <= HF_LEASE_MAX_MS)
        return -1;
    return log_usage(options->subcommand, "--lease takes a duration from 100ms to 366d, not '%s'", optarg);
}

static int parse_wait(struct admin_options *options)
{
    if (duration_parse(optarg, &options->wait_ms))
        return -1;
    return log_usage(options->subcommand, "-w takes a duration such as 10, 0.5, 250ms or 5m, not '%s'", optarg);
}

static int parse_guards(struct admin_options *options)
{
    if (*optarg == '\0' || *optarg == '-' || options->guards != NULL)
        return log_usage(options->subcommand, "--guards takes the URL of one database, such as postgresql://host/shop");
    options->guards = secret_take(optarg);
    return options->guards != NULL ? -1 : CODE_SYSTEM;
}

/* The lists of several --accept add up. */
static int parse_accept(struct admin_options *options)
{
    char *all;

    if (*optarg == '-')
        return log_usage(options->subcommand, "--accept takes the topics of findings, such as appendfsync,idle");
    if (asprintf(&all, "%s,%s", options->accepted != NULL ? options->accepted : "", optarg) < 0)
        return log_errno("cannot start");
    free(options->accepted);
    options->accepted = all;
    return -1;
}

static int parse_job_option(struct admin_options *options, int option)
{
    options->check = options->check || option == 'C';
    options->expect = options->expect || option == 'x';
    options->forget = options->forget || option == 'g';
    if (option == 'e')
        options->every = optarg;
    if (option == 'z')
        options->zone = optarg;
    if (option == 'u' && options->schedule != NULL)
        return log_usage(options->subcommand, "--schedule takes one file; join the files, or check each by itself");
    if (option == 'u')
        options->schedule = optarg;
    if (option == 'o' && !duration_parse_offset(optarg, &options->offset_ms))
        return log_usage(options->subcommand, "--offset takes a time such as 3h, -30m, 1d6h or 03:30, not '%s'",
                         optarg);
    return -1;
}

static int parse_option(struct admin_options *options, int option, const char *allowed, void (*help)(void))
{
    if (option == 'h') {
        help();
        return CODE_OK;
    }
    if (option == 'S')
        return store_parse_option(options->subcommand, &options->store);
    if (option == 'T')
        return parse_timeout(options);
    if (option == '?')
        return log_help_hint(options->subcommand);
    if (strchr(allowed, option) == NULL)
        return log_usage(options->subcommand, "%s has no such option", options->subcommand);
    if (option == 'G')
        return parse_guards(options);
    if (option == 'A')
        return parse_accept(options);
    if (option == 'l')
        return parse_lease(options);
    if (option == 'w')
        return parse_wait(options);
    if (option == 'E')
        return exit_codes_parse(&options->codes, optarg, CODE_LOST) ? -1 : log_help_hint(options->subcommand);
    options->marks = options->marks || option == 'm';
    options->no_marks = options->no_marks || option == 'M';
    options->fence = options->fence || option == 'f';
    options->stamp = options->stamp || option == 's';
    options->follow = options->follow || option == 'F';
    options->deadlocks = options->deadlocks || option == 'd';
    options->production = options->production || option == 'P';
    options->no_store = options->no_store || option == 'N';
    options->json = options->json || option == 'j';
    options->names = options->names || option == 'n' || option == '0';
    options->null = options->null || option == '0';
    options->yes = options->yes || option == 'y';
    options->polite = options->polite || option == 'p';
    if (option == 'c')
        options->claim = optarg;
    return parse_job_option(options, option);
}

int admin_parse(struct admin_options *options, int argc, char **argv, const char *allowed, void (*help)(void))
{
    int option;

    *options = (struct admin_options){.subcommand = argv[0], .wait_ms = -1};
    while ((option = option_next(argc, argv, "hw:E:", long_options)) != -1) {
        int code = parse_option(options, option, allowed, help);
        if (code >= 0)
            return code;
    }
    if (argc - optind > 1)
        return log_usage(argv[0], "%s takes one argument at most", argv[0]);
    if (options->json && options->names)
        log_message("warning: --json has no effect with --names or --null");
    options->operand = argv[optind];
    return -1;
}

bool admin_retry(const struct admin_options *options, int status, const hf_error *err)
{
    int64_t left_ms = options->wait_ms - (clock_now_us() - options->began_us) / 1000;

    if (status >= 0 || !hf_error_is_temporary(err) || left_ms <= 0)
        return false;
    poll(NULL, 0, left_ms < RETRY_MS ? (int)left_ms : RETRY_MS);
    return true;
}

static int open_store(hf_client **client, struct admin_options *options)
{
    hf_error err;
    char    *url = options->store;
    int      status;

    options->store = NULL;
    if (options->polite && (url = secret_append_parameter(url, "break=polite")) == NULL) {
        log_message("out of memory");
        return CODE_SYSTEM;
    }
    bool    removed = secret_was_removed(url);
    int64_t pipe_wait_ms = options->wait_ms >= 0 ? store_pipe_wait_ms(options->wait_ms) : 0;
    options->began_us = clock_now_us();
    do {
        status =
            hf_open(client, url,
                    HF_CLIENT_OPTIONS(.server_timeout_ms = options->timeout_ms, .pipe_wait_ms = pipe_wait_ms), &err);
    } while (admin_retry(options, status, &err));
    secret_wipe_environment();
    secret_free(url);
    return status == HF_OK ? -1 : store_log_open_error(&err, removed);
}

int admin_main(const struct admin_command *command, int argc, char **argv)
{
    struct admin_options options;
    hf_client           *client = NULL;
    int                  code = admin_parse(&options, argc, argv, command->allowed, command->help);

    if (code < 0 && command->check != NULL)
        code = command->check(&options);
    if (code < 0)
        code = store_choose(&options.store, command->need);
    if (code < 0)
        code = open_store(&client, &options);
    secret_free(options.store);
    if (code < 0)
        code = command->run(client, &options);
    secret_free(options.guards);
    free(options.accepted);
    hf_close(client, 0);
    return exit_codes_apply(&options.codes, code);
}

const char *kind_name(enum hf_kind kind)
{
    return kind == HF_KIND_MUTEX ? "mutex" : kind == HF_KIND_RW ? "rw" : kind == HF_KIND_SEMAPHORE ? "semaphore" : "?";
}

const char *mode_name(enum hf_mode mode)
{
    return mode == HF_MODE_EXCLUSIVE ? "exclusive"
           : mode == HF_MODE_SHARED  ? "shared"
           : mode == HF_MODE_COUNTED ? "counted"
                                     : "?";
}
