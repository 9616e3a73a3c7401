/* SPDX-License-Identifier: MIT */
/* Parses the command line of `holdfast run`, and validates the combination of options. */
#include "run/options.h"

#include <getopt.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <holdfast.h>

#include "common/duration.h"
#include "common/exit.h"
#include "common/help.h"
#include "common/log.h"
#include "common/store.h"

#define WATCHDOG_MS 30000 /* the library's default for --watchdog */
#define DEFAULT_GRACE_MS 5000

enum {
    OPTION_STORE = 256,
    OPTION_FAIR,
    OPTION_REVOCABLE,
    OPTION_AT_LEAST,
    OPTION_PERMITS,
    OPTION_WEIGHT,
    OPTION_LEASE,
    OPTION_WATCHDOG,
    OPTION_MAX_HOLD,
    OPTION_ON_LOSS,
    OPTION_GRACE,
    OPTION_NOTE,
    OPTION_VERBOSE,
};

static const struct option long_options[] = {
    {"nonblock", no_argument, NULL, 'n'},
    {"nb", no_argument, NULL, 'n'},
    {"wait", required_argument, NULL, 'w'},
    {"timeout", required_argument, NULL, 'w'},
    {"shared", no_argument, NULL, 's'},
    {"exclusive", no_argument, NULL, 'x'},
    {"conflict-exit-code", required_argument, NULL, 'E'},
    {"command", required_argument, NULL, 'c'},
    {"quiet", no_argument, NULL, 'q'},
    {"verbose", no_argument, NULL, OPTION_VERBOSE},
    {"store", required_argument, NULL, OPTION_STORE},
    {"fair", no_argument, NULL, OPTION_FAIR},
    {"revocable", no_argument, NULL, OPTION_REVOCABLE},
    {"heed", no_argument, NULL, OPTION_REVOCABLE},
    {"at-least", required_argument, NULL, OPTION_AT_LEAST},
    {"permits", required_argument, NULL, OPTION_PERMITS},
    {"weight", required_argument, NULL, OPTION_WEIGHT},
    {"lease", required_argument, NULL, OPTION_LEASE},
    {"watchdog", required_argument, NULL, OPTION_WATCHDOG},
    {"max-hold", required_argument, NULL, OPTION_MAX_HOLD},
    {"on-loss", required_argument, NULL, OPTION_ON_LOSS},
    {"grace", required_argument, NULL, OPTION_GRACE},
    {"note", required_argument, NULL, OPTION_NOTE},
    {"help", no_argument, NULL, 'h'},
    {NULL, 0, NULL, 0},
};

static bool invalid_value(const char *option, const char *value, const char *expected)
{
    log_usage("run", "%s takes %s, not '%s'", option, expected, value);
    return false;
}

static bool read_duration(const char *option, int64_t min_ms, int64_t *duration_ms)
{
    if (duration_parse(optarg, duration_ms) && *duration_ms >= min_ms)
        return true;
    return invalid_value(option, optarg, "a duration such as 10, 0.5, 250ms, 5m or 1h");
}

static bool parse_number(const char *text, int64_t min, int64_t max, int64_t *number)
{
    char *end;

    if (*text < '0' || *text > '9')
        return false;
    unsigned long long value = strtoull(text, &end, 10);
    if (*end != '\0' || value < (unsigned long long)min || value > (unsigned long long)max)
        return false;
    *number = (int64_t)value;
    return true;
}

static bool read_number(const char *option, int64_t min, int64_t max, int64_t *number)
{
    char expected[80];

    if (parse_number(optarg, min, max, number))
        return true;
    snprintf(expected, sizeof(expected), "a whole number from %" PRId64 " to %" PRId64, min, max);
    return invalid_value(option, optarg, expected);
}

/* Parses the argument of -E: CODE or OWN=CODE. */
static bool read_code(struct run_options *options)
{
    const char *equals = strchr(optarg, '=');
    char        text[4] = "75";
    int64_t     own = CODE_BUSY, code = 0;

    if (equals != NULL)
        snprintf(text, sizeof(text), "%.*s", (int)(equals - optarg), optarg);
    if ((equals != NULL && (equals - optarg > 3 || !parse_number(text, 1, 255, &own))) ||
        !parse_number(equals != NULL ? equals + 1 : optarg, 0, 255, &code))
        return invalid_value("-E", optarg, "CODE, or OWN=CODE, each a whole number up to 255");
    options->codes[own] = (uint8_t)code;
    return true;
}

int options_code(const struct run_options *options, int own)
{
    return options->codes[own & 0xff];
}

static bool read_policy(struct run_options *options)
{
    static const char *const names[] = {"term", "kill", "stop", "ignore"};

    for (int i = 0; i < 4; i++) {
        if (strcmp(optarg, names[i]) == 0) {
            options->policy = (enum loss_policy)i;
            return true;
        }
    }
    return invalid_value("--on-loss", optarg, "term, kill, stop or ignore");
}

static bool set_kind(struct run_options *options, enum run_kind kind)
{
    if (options->kind != RUN_MUTEX && options->kind != kind) {
        log_usage("run", "-s, -x and --permits are mutually exclusive");
        return false;
    }
    options->kind = kind;
    return true;
}

static void set_shell(struct run_options *options, char *script)
{
    char *shell = getenv("SHELL");

    options->shell[0] = shell != NULL && *shell != '\0' ? shell : (char *)"/bin/sh";
    options->shell[1] = (char *)"-c";
    options->shell[2] = script;
    options->argv = options->shell;
}

/* Returns false, after logging the reason, if the option is invalid. */
static bool parse_option(struct run_options *options, int option)
{
    switch (option) {
    case 'n':
        options->wait_ms = HF_NOWAIT;
        return true;
    case 'w':
        return read_duration("-w", 0, &options->wait_ms);
    case 's':
        return set_kind(options, RUN_READER);
    case 'x':
    case 'e':
        return set_kind(options, RUN_WRITER);
    case 'E':
        return read_code(options);
    case 'c':
        set_shell(options, optarg);
        return true;
    case 'q':
        options->quiet = true;
        return true;
    case OPTION_VERBOSE:
        options->verbose = true;
        return true;
    case OPTION_STORE:
        return store_parse_option("run", &options->store) < 0;
    case OPTION_FAIR:
        options->fair = true;
        return true;
    case OPTION_REVOCABLE:
        options->revocable = true;
        return true;
    case OPTION_AT_LEAST:
        return read_duration("--at-least", 0, &options->min_hold_ms);
    case OPTION_PERMITS:
        return set_kind(options, RUN_SEMAPHORE) && read_number("--permits", 1, INT64_MAX, &options->permits);
    case OPTION_WEIGHT:
        return read_number("--weight", 1, INT64_MAX, &options->weight);
    case OPTION_LEASE:
        return read_duration("--lease", HF_LEASE_MIN_MS, &options->lease_ms);
    case OPTION_WATCHDOG:
        return read_duration("--watchdog", HF_LEASE_MIN_MS, &options->watchdog_ms);
    case OPTION_MAX_HOLD:
        return read_duration("--max-hold", HF_LEASE_MIN_MS, &options->max_hold_ms);
    case OPTION_ON_LOSS:
        return read_policy(options);
    case OPTION_GRACE:
        return read_duration("--grace", 0, &options->grace_ms);
    case OPTION_NOTE:
        options->note = optarg;
        return true;
    default:
        log_help_hint("run");
        return false;
    }
}

int64_t options_lease_ms(const struct run_options *options)
{
    int64_t span = options->lease_ms > 0      ? options->lease_ms
                   : options->watchdog_ms > 0 ? options->watchdog_ms
                                              : WATCHDOG_MS;

    return options->max_hold_ms > 0 && options->max_hold_ms < span ? options->max_hold_ms : span;
}

/* The lease is renewed after a third of its length. With a longer grace period, a slightly late renewal would
 * terminate the command. */
static int check_grace(struct run_options *options)
{
    int64_t max = options_lease_ms(options) / 3;

    if (options->grace_ms < 0)
        options->grace_ms = max < DEFAULT_GRACE_MS ? max : DEFAULT_GRACE_MS;
    if (options->grace_ms <= max)
        return -1;
    return log_usage("run",
                     "a grace of %" PRId64 " ms is more than a third of the lease of %" PRId64
                     " ms; lower --grace, or raise --watchdog or --lease",
                     options->grace_ms, options_lease_ms(options));
}

static int check(struct run_options *options)
{
    if (options->weight > 0 && options->kind != RUN_SEMAPHORE)
        return log_usage("run", "--weight requires --permits");
    if (options->weight > options->permits)
        return log_usage("run", "--weight %" PRId64 " exceeds --permits %" PRId64, options->weight, options->permits);
    if (options->lease_ms > 0 && options->watchdog_ms > 0)
        return log_usage("run", "--lease (fixed) and --watchdog (renewed) are mutually exclusive");
    return check_grace(options);
}

/* Parses the operands: NAME [--] COMMAND..., or NAME [-c SCRIPT] as in flock(1). */
static int parse_operands(struct run_options *options, char **operands)
{
    if (*operands == NULL)
        return log_usage("run", "missing lock NAME");
    options->name = *operands++;
    bool dashes = *operands != NULL && strcmp(*operands, "--") == 0;
    if (dashes)
        operands++;
    if (!dashes && options->argv == NULL && *operands != NULL &&
        (strcmp(*operands, "-c") == 0 || strcmp(*operands, "--command") == 0)) {
        if (operands[1] == NULL || operands[2] != NULL)
            return log_usage("run", "-c takes exactly one argument after the name");
        set_shell(options, operands[1]);
        return -1;
    }
    if (options->argv != NULL)
        return *operands == NULL ? -1 : log_usage("run", "give either -c or a COMMAND, not both");
    if (*operands == NULL)
        return log_usage("run", "missing COMMAND");
    options->argv = operands;
    return -1;
}

int options_parse(struct run_options *options, int argc, char **argv)
{
    int option, code;

    *options = (struct run_options){.wait_ms = HF_FOREVER, .grace_ms = -1};
    for (int i = 0; i < 256; i++)
        options->codes[i] = (uint8_t)i;
    while ((option = getopt_long(argc, argv, "+nw:sxeE:c:qh", long_options, NULL)) != -1) {
        if (option == 'h') {
            help_run();
            return CODE_OK;
        }
        if (!parse_option(options, option))
            return CODE_USAGE;
    }
    code = parse_operands(options, argv + optind);
    return code >= 0 ? code : check(options);
}
