/* SPDX-License-Identifier: MIT */
/* Parses the command line of `holdfast run`, `once`, `lock` and `wait`, and validates the combination of options. */
#include "run/options/options.h"

#include <getopt.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include <holdfast.h>

#include "common/clock.h"
#include "common/duration.h"
#include "common/help.h"
#include "common/log.h"
#include "common/option.h"
#include "common/store.h"
#include "common/text.h"

#define WATCHDOG_MS 30000   /* the library's default for --watchdog */
#define SESSION_MIN_MS 5000 /* a shorter session could end before a short --lease on a busy machine */
#define DEFAULT_GRACE_MS 5000
#define SERVER_TIMEOUT_MIN_MS 10
#define SEQUENCE_MAX INT64_C(999999999999999999)
#define QUEUE_MAX 1000 /* each place costs a request */

enum {
    OPTION_STORE = 256,
    OPTION_REQUIRE_SHARED,
    OPTION_SERVER_TIMEOUT,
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
    OPTION_QUEUE,
    OPTION_ON_END,
    OPTION_STANDBY,
    OPTION_SUPERSEDE,
    OPTION_SEQUENCE,
    OPTION_RELOAD_SIGNAL,
    OPTION_RELOAD_MASTER,
    OPTION_FORKING,
    OPTION_KILL_LEFTOVERS,
    OPTION_PROBE_FILE,
    OPTION_METRICS_DIR,
    OPTION_EVERY,
    OPTION_ZONE,
    OPTION_OFFSET,
    OPTION_PERIOD,
    OPTION_FORCE,
    OPTION_KEEP,
    OPTION_TRIES,
    OPTION_RESULT,
    OPTION_REQUEST_FILE,
    OPTION_REQUEST_TEXT,
    OPTION_FENCE,
    OPTION_AFTER,
    OPTION_NEEDED,
};

enum { RUN = 1 << MODE_RUN, ONCE = 1 << MODE_ONCE, LOCK = 1 << MODE_LOCK, WAIT = 1 << MODE_WAIT };
enum { LOCKING = RUN | ONCE | LOCK };

static const struct {
    struct option option;
    int           modes;
} all_options[] = {
    {{"nonblock", no_argument, NULL, 'n'}, LOCKING | WAIT},
    {{"nb", no_argument, NULL, 'n'}, LOCKING | WAIT},
    {{"wait", required_argument, NULL, 'w'}, LOCKING | WAIT},
    {{"timeout", required_argument, NULL, 'w'}, LOCKING | WAIT},
    {{"shared", no_argument, NULL, 's'}, RUN | LOCK},
    {{"exclusive", no_argument, NULL, 'x'}, RUN | LOCK},
    {{"conflict-exit-code", required_argument, NULL, 'E'}, LOCKING | WAIT},
    {{"command", required_argument, NULL, 'c'}, RUN | ONCE},
    {{"quiet", no_argument, NULL, 'q'}, LOCKING | WAIT},
    {{"verbose", no_argument, NULL, OPTION_VERBOSE}, LOCKING | WAIT},
    {{"store", required_argument, NULL, OPTION_STORE}, LOCKING | WAIT},
    {{"require-shared", no_argument, NULL, OPTION_REQUIRE_SHARED}, LOCKING | WAIT},
    {{"server-timeout", required_argument, NULL, OPTION_SERVER_TIMEOUT}, LOCKING | WAIT},
    {{"fair", no_argument, NULL, OPTION_FAIR}, LOCKING},
    {{"revocable", no_argument, NULL, OPTION_REVOCABLE}, RUN | ONCE},
    {{"heed", no_argument, NULL, OPTION_REVOCABLE}, RUN | ONCE},
    {{"at-least", required_argument, NULL, OPTION_AT_LEAST}, RUN},
    {{"permits", required_argument, NULL, OPTION_PERMITS}, RUN | LOCK},
    {{"weight", required_argument, NULL, OPTION_WEIGHT}, RUN | LOCK},
    {{"lease", required_argument, NULL, OPTION_LEASE}, LOCKING},
    {{"watchdog", required_argument, NULL, OPTION_WATCHDOG}, RUN | ONCE},
    {{"max-hold", required_argument, NULL, OPTION_MAX_HOLD}, RUN | ONCE},
    {{"on-loss", required_argument, NULL, OPTION_ON_LOSS}, RUN | ONCE},
    {{"grace", required_argument, NULL, OPTION_GRACE}, RUN | ONCE},
    {{"note", required_argument, NULL, OPTION_NOTE}, LOCKING},
    {{"help", no_argument, NULL, 'h'}, LOCKING | WAIT},
    {{"queue", required_argument, NULL, OPTION_QUEUE}, LOCKING},
    {{"on-end", required_argument, NULL, OPTION_ON_END}, RUN | ONCE},
    {{"standby", no_argument, NULL, OPTION_STANDBY}, RUN},
    {{"supersede", no_argument, NULL, OPTION_SUPERSEDE}, LOCKING},
    {{"sequence", required_argument, NULL, OPTION_SEQUENCE}, LOCKING},
    {{"reload-signal", required_argument, NULL, OPTION_RELOAD_SIGNAL}, RUN | ONCE},
    {{"reload-master", required_argument, NULL, OPTION_RELOAD_MASTER}, RUN | ONCE},
    {{"forking", no_argument, NULL, OPTION_FORKING}, RUN | ONCE},
    {{"kill-leftovers", no_argument, NULL, OPTION_KILL_LEFTOVERS}, RUN | ONCE},
    {{"probe-file", required_argument, NULL, OPTION_PROBE_FILE}, RUN},
    {{"metrics-dir", required_argument, NULL, OPTION_METRICS_DIR}, RUN | ONCE},
    {{"every", required_argument, NULL, OPTION_EVERY}, ONCE | WAIT},
    {{"zone", required_argument, NULL, OPTION_ZONE}, ONCE | WAIT},
    {{"offset", required_argument, NULL, OPTION_OFFSET}, ONCE | WAIT},
    {{"period", required_argument, NULL, OPTION_PERIOD}, ONCE | WAIT},
    {{"force", no_argument, NULL, OPTION_FORCE}, ONCE},
    {{"keep", required_argument, NULL, OPTION_KEEP}, ONCE},
    {{"tries", required_argument, NULL, OPTION_TRIES}, ONCE},
    {{"result", no_argument, NULL, OPTION_RESULT}, ONCE},
    {{"request-file", required_argument, NULL, OPTION_REQUEST_FILE}, ONCE},
    {{"request-text", required_argument, NULL, OPTION_REQUEST_TEXT}, ONCE},
    {{"fence", no_argument, NULL, OPTION_FENCE}, LOCK},
    {{"after", required_argument, NULL, OPTION_AFTER}, ONCE},
    {{"count", required_argument, NULL, OPTION_NEEDED}, WAIT},
};

#define OPTION_COUNT (sizeof(all_options) / sizeof(all_options[0]))

static const struct {
    const char *name, *short_options;
    void (*help)(void);
} modes[] = {
    [MODE_RUN] = {"run", "+nw:sxeE:c:qh", help_run},
    [MODE_ONCE] = {"once", "+nw:E:c:qh", help_once},
    [MODE_LOCK] = {"lock", "nw:sxeE:qh", help_lock},
    [MODE_WAIT] = {"wait", "nw:E:qh", help_wait},
};

static bool invalid_value(const char *option, const char *value, const char *expected)
{
    log_message("%s takes %s, not '%s'", option, expected, value);
    return false;
}

static bool read_duration(const char *option, int64_t min_ms, int64_t *duration_ms)
{
    char expected[48];

    if (!duration_parse(optarg, duration_ms))
        return invalid_value(option, optarg, "a duration such as 10, 0.5, 250ms, 5m or 1h30m");
    snprintf(expected, sizeof(expected), "a duration of at least %" PRId64 "ms", min_ms);
    return *duration_ms >= min_ms || invalid_value(option, optarg, expected);
}

/* Reads a duration within the library's bounds for a lease. */
static bool read_lease(const char *option, int64_t *duration_ms)
{
    if (duration_parse(optarg, duration_ms) && *duration_ms >= HF_LEASE_MIN_MS && *duration_ms <= HF_LEASE_MAX_MS)
        return true;
    return invalid_value(option, optarg, "a duration from 100ms to 366d, such as 30, 5m or 12h");
}

static bool read_number(const char *option, int64_t min, int64_t max, int64_t *number)
{
    char expected[80];

    if (text_parse_number(optarg, min, max, number))
        return true;
    snprintf(expected, sizeof(expected), "a whole number from %" PRId64 " to %" PRId64, min, max);
    return invalid_value(option, optarg, expected);
}

int options_code(const struct run_options *options, int own)
{
    return exit_codes_apply(&options->codes, own);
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

static const char *const signal_names[32] = {[SIGHUP] = "HUP",   [SIGINT] = "INT",   [SIGQUIT] = "QUIT",
                                             [SIGTERM] = "TERM", [SIGUSR1] = "USR1", [SIGUSR2] = "USR2"};

const char *options_signal_name(int number)
{
    return signal_names[number];
}

/* Takes "HUP", "SIGHUP" or "1". Returns 0 for anything else. */
static int signal_number(const char *word)
{
    const char *name = strncasecmp(word, "SIG", 3) == 0 ? word + 3 : word;
    int64_t     given = 0;

    (void)text_parse_number(word, 1, 31, &given); /* a name leaves it at 0 */
    for (int number = 1; number < 32; number++)
        if (signal_names[number] != NULL && (number == given || strcasecmp(name, signal_names[number]) == 0))
            return number;
    return 0;
}

static bool read_signals(const char *option, uint32_t *signals)
{
    const char *rest = optarg;

    do {
        char   word[16];
        size_t length = strcspn(rest, ",");
        snprintf(word, sizeof(word), "%.*s", (int)length, rest);
        int number = signal_number(word);
        if (number == 0)
            return invalid_value(option, optarg, "HUP, INT, QUIT, TERM, USR1 or USR2, or several with commas");
        *signals |= UINT32_C(1) << number;
        rest += length;
    } while (*rest++ == ',');
    return true;
}

static bool set_kind(struct run_options *options, enum run_kind kind)
{
    if (options->kind != RUN_MUTEX && options->kind != kind) {
        log_message("-s, -x and --permits are mutually exclusive");
        return false;
    }
    options->kind = kind;
    return true;
}

/* A service account has a SHELL that only refuses logins. */
static bool runs_scripts(const char *shell)
{
    static const char *const refusers[] = {"", "nologin", "false", "true", "null"};
    const char              *slash = strrchr(shell, '/');

    for (size_t i = 0; i < sizeof(refusers) / sizeof(refusers[0]); i++)
        if (strcmp(slash != NULL ? slash + 1 : shell, refusers[i]) == 0)
            return false;
    return true;
}

static char **shell_command(char *argv[4], char *script)
{
    char *shell = getenv("SHELL");

    argv[0] = shell != NULL && runs_scripts(shell) ? shell : (char *)"/bin/sh";
    argv[1] = (char *)"-c";
    argv[2] = script;
    return argv;
}

static bool set_request(struct run_options *options, enum request_source source)
{
    if (options->request != NULL) {
        log_message("give only one request");
        return false;
    }
    options->request = optarg;
    options->request_source = source;
    return true;
}

static bool parse_once_option(struct run_options *options, int option)
{
    switch (option) {
    case OPTION_EVERY:
        options->every = optarg;
        return *optarg != '\0' || invalid_value("--every", optarg, "a period such as hour, day, month or 15m");
    case OPTION_PERIOD:
        options->period = optarg;
        return true;
    case OPTION_AFTER:
        options->works[options->work_count++] = optarg;
        return *optarg != '\0' || invalid_value("--after", optarg, "the name of another work");
    case OPTION_NEEDED:
        return read_number("--count", 1, INT32_MAX, &options->count);
    case OPTION_FORCE:
        options->force = true;
        return true;
    case OPTION_ZONE:
        options->zone = optarg;
        return *optarg != '\0' || invalid_value("--zone", optarg, "a time zone such as Europe/Berlin or UTC");
    case OPTION_OFFSET:
        return duration_parse_offset(optarg, &options->offset_ms) ||
               invalid_value("--offset", optarg, "a time such as 3h, -30m, 1d6h or 03:30");
    case OPTION_KEEP:
        return read_lease("--keep", &options->keep_ms);
    case OPTION_TRIES:
        return read_number("--tries", 1, INT32_MAX, &options->tries);
    case OPTION_RESULT:
        options->result = true;
        return true;
    case OPTION_REQUEST_FILE:
        return set_request(options, REQUEST_FILE);
    case OPTION_REQUEST_TEXT:
        return set_request(options, REQUEST_TEXT);
    default:
        return false; /* an unknown option, which getopt has reported */
    }
}

static bool parse_command_option(struct run_options *options, int option)
{
    switch (option) {
    case 'c':
        options->argv = shell_command(options->shell, optarg);
        return true;
    case OPTION_REVOCABLE:
        options->revocable = true;
        return true;
    case OPTION_AT_LEAST:
        return read_duration("--at-least", 0, &options->min_hold_ms);
    case OPTION_WATCHDOG:
        return read_duration("--watchdog", HF_LEASE_MIN_MS, &options->watchdog_ms);
    case OPTION_MAX_HOLD:
        return read_duration("--max-hold", HF_LEASE_MIN_MS, &options->max_hold_ms);
    case OPTION_ON_LOSS:
        return read_policy(options);
    case OPTION_GRACE:
        return read_duration("--grace", 0, &options->grace_ms);
    case OPTION_ON_END:
        shell_command(options->on_end, optarg);
        return true;
    case OPTION_STANDBY:
        options->standby = true;
        return true;
    case OPTION_RELOAD_SIGNAL:
        return read_signals("--reload-signal", &options->reload_signals);
    case OPTION_RELOAD_MASTER:
        return read_signals("--reload-master", &options->master_signals);
    case OPTION_FORKING:
        options->forking = true;
        return true;
    case OPTION_REQUIRE_SHARED:
        options->require_shared = true;
        return true;
    case OPTION_KILL_LEFTOVERS:
        options->kill_leftovers = true;
        return true;
    case OPTION_PROBE_FILE:
        options->probe_file = optarg;
        return *optarg != '\0' || invalid_value("--probe-file", optarg, "the name of a file");
    case OPTION_METRICS_DIR:
        options->metrics_dir = optarg;
        return *optarg != '\0' || invalid_value("--metrics-dir", optarg, "a directory");
    default:
        return parse_once_option(options, option);
    }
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
        return exit_codes_parse(&options->codes, optarg, CODE_BUSY);
    case 'q':
        options->quiet = true;
        return true;
    case OPTION_VERBOSE:
        options->verbose = true;
        return true;
    case OPTION_SERVER_TIMEOUT:
        return read_duration("--server-timeout", SERVER_TIMEOUT_MIN_MS, &options->server_timeout_ms);
    case OPTION_FAIR:
        options->fair = true;
        return true;
    case OPTION_PERMITS:
        return set_kind(options, RUN_SEMAPHORE) && read_number("--permits", 1, INT64_MAX, &options->permits);
    case OPTION_WEIGHT:
        return read_number("--weight", 1, INT64_MAX, &options->weight);
    case OPTION_LEASE:
        return read_lease("--lease", options->mode == MODE_LOCK ? &options->token_lease_ms : &options->lease_ms);
    case OPTION_NOTE:
        options->note = optarg;
        return true;
    case OPTION_QUEUE:
        return read_number("--queue", 0, QUEUE_MAX, &options->queue);
    case OPTION_SUPERSEDE:
        options->supersede = true;
        options->started_ms = clock_epoch_ms();
        return true;
    case OPTION_SEQUENCE:
        return read_number("--sequence", 0, SEQUENCE_MAX, &options->sequence);
    case OPTION_FENCE:
        options->fence = true;
        return true;
    default:
        return parse_command_option(options, option);
    }
}

int64_t options_lease_ms(const struct run_options *options)
{
    int64_t span = options->lease_ms > 0      ? options->lease_ms
                   : options->watchdog_ms > 0 ? options->watchdog_ms
                                              : WATCHDOG_MS;

    return options->max_hold_ms > 0 && options->max_hold_ms < span ? options->max_hold_ms : span;
}

int64_t options_watchdog_ms(const struct run_options *options)
{
    if (options->lease_ms == 0 || options->lease_ms >= WATCHDOG_MS)
        return options->watchdog_ms;
    return options->lease_ms > SESSION_MIN_MS ? options->lease_ms : SESSION_MIN_MS;
}

int64_t options_renewed_lease_ms(const struct run_options *options)
{
    return options_watchdog_ms(options) > 0 ? options_watchdog_ms(options) : WATCHDOG_MS;
}

int64_t options_lead_ms(const struct run_options *options)
{
    bool uses_grace = options->policy == LOSS_TERM || options->policy == LOSS_IGNORE;

    return options->mode != MODE_LOCK && uses_grace ? options->grace_ms : 0;
}

/* With a longer grace period, too little of the lease would be left to outlast an outage. */
static int check_grace(struct run_options *options)
{
    int64_t max = options_lease_ms(options) / 3;

    if (options->grace_ms < 0)
        options->grace_ms = max < DEFAULT_GRACE_MS ? max : DEFAULT_GRACE_MS;
    if (options->grace_ms <= max)
        return -1;
    return log_usage(options->subcommand,
                     "a grace of %" PRId64 " ms is more than a third of the lease of %" PRId64
                     " ms; lower --grace, or raise --watchdog or --lease",
                     options->grace_ms, options_lease_ms(options));
}

static void warn_of_idle_options(const struct run_options *options)
{
    if (options->grace_ms > 0 && options->policy == LOSS_KILL && !options->kill_leftovers)
        log_message("warning: --grace has no effect with --on-loss kill");
    if (options->max_hold_ms > 0 && options->min_hold_ms > options->max_hold_ms)
        log_message("warning: --at-least is longer than --max-hold: the command is stopped in time, but the lock stays "
                    "taken for --at-least");
    if (options->revocable && options->kind != RUN_MUTEX)
        log_message("warning: --revocable has no effect with -s, -x or --permits");
}

/* A superseded waiter may have the lock for a moment before it notices. That grant must leave nothing behind. */
static const char *excludes_supersede(const struct run_options *options)
{
    if (options->queue >= 0 || options->standby || options->wait_ms == HF_NOWAIT)
        return "-n, --queue and --standby, because it keeps exactly one waiter";
    if (options->min_hold_ms > 0 || options->tries > 0 || options->request != NULL || options->force)
        return "--at-least, --tries, a request and --force, which a superseded waiter would apply too";
    return NULL;
}

static bool follows_itself(const struct run_options *options)
{
    for (size_t i = 0; i < options->work_count && options->mode == MODE_ONCE; i++)
        if (strcmp(options->works[i], options->name) == 0)
            return true;
    return false;
}

static int check(struct run_options *options)
{
    if (options->weight > 0 && options->kind != RUN_SEMAPHORE)
        return log_usage(options->subcommand, "--weight requires --permits");
    if (options->weight > options->permits)
        return log_usage(options->subcommand, "--weight %" PRId64 " exceeds --permits %" PRId64, options->weight,
                         options->permits);
    if (options->lease_ms > 0 && options->watchdog_ms > 0)
        return log_usage(options->subcommand, "--lease (fixed) and --watchdog (renewed) are mutually exclusive");
    if (options->standby && (options->policy == LOSS_STOP || options->policy == LOSS_IGNORE))
        return log_usage(options->subcommand, "--standby restarts the command, so it needs --on-loss term or kill");
    if (options->every == NULL && (options->zone != NULL || options->offset_ms != 0))
        return log_usage(options->subcommand, "--zone and --offset require --every");
    if (options->every == NULL && options->period != NULL)
        return log_usage(options->subcommand, "--period requires --every");
    if (options->sequence >= 0 && !options->supersede)
        return log_usage(options->subcommand, "--sequence requires --supersede");
    if (options->supersede && excludes_supersede(options) != NULL)
        return log_usage(options->subcommand, "--supersede excludes %s", excludes_supersede(options));
    if (options->force && options->queue >= 0)
        return log_usage(options->subcommand, "--force waits for a run in progress, so it excludes --queue");
    if (follows_itself(options))
        return log_usage(options->subcommand, "--after names the work itself, so the wait would never end");
    if (options->mode == MODE_ONCE && options->every == NULL && options->keep_ms == 0)
        return log_usage(options->subcommand,
                         "once needs --keep or --every before NAME; give --keep TIME for how long the work stays done "
                         "(at most 366d), or --every PERIOD for a job that is due in each period");
    options->kill_leftovers |= options->every != NULL; /* they would block all later periods */
    warn_of_idle_options(options);
    if (options->mode != MODE_LOCK)
        return check_grace(options);
    if (options->token_lease_ms == 0)
        return log_usage(options->subcommand, "missing --lease TIME, which ends a lock that is never unlocked");
    /* A token never shortens a lease. */
    options->watchdog_ms = options->token_lease_ms < WATCHDOG_MS ? options->token_lease_ms : WATCHDOG_MS;
    return -1;
}

static int parse_works(struct run_options *options, char **operands)
{
    options->name = *operands;
    while (*operands != NULL)
        options->works[options->work_count++] = *operands++;
    return options->name != NULL ? -1 : log_usage("wait", "missing NAME of a work to wait for");
}

/* A URL is a valid name, so this is no error. */
static void warn_of_password(const char *name)
{
    char shown[HF_NAME_MAX + 1];

    snprintf(shown, sizeof(shown), "%s", name);
    if (strstr(name, "://") != NULL && strncmp(hf_redact(shown, sizeof(shown)), name, HF_NAME_MAX) != 0)
        log_message("warning: NAME is a URL with a password, which listings will show; to choose a store, use --store");
}

/* Parses the operands: NAME [--] COMMAND..., or NAME [-c SCRIPT] as in flock(1). */
static int parse_operands(struct run_options *options, char **operands)
{
    if (*operands == NULL)
        return log_usage(options->subcommand, "missing lock NAME");
    options->name = *operands++;
    warn_of_password(options->name);
    if (options->mode == MODE_LOCK)
        return *operands == NULL ? -1 : log_usage("lock", "lock takes one NAME and no command; see 'holdfast run'");
    bool dashes = *operands != NULL && strcmp(*operands, "--") == 0;
    if (dashes)
        operands++;
    if (!dashes && options->argv == NULL && *operands != NULL &&
        (strcmp(*operands, "-c") == 0 || strcmp(*operands, "--command") == 0)) {
        if (operands[1] == NULL || operands[2] != NULL)
            return log_usage(options->subcommand, "-c takes exactly one argument after the name");
        options->argv = shell_command(options->shell, operands[1]);
        return -1;
    }
    if (options->argv != NULL)
        return *operands == NULL ? -1 : log_usage(options->subcommand, "give either -c or a COMMAND, not both");
    if (*operands == NULL)
        return log_usage(options->subcommand, "missing COMMAND");
    options->argv = operands;
    options->bare_command = !dashes;
    return -1;
}

static int parse_options(struct run_options *options, int argc, char **argv)
{
    struct option long_options[OPTION_COUNT + 1] = {0};
    int           option, code = -1;

    for (size_t i = 0, used = 0; i < OPTION_COUNT; i++)
        if (all_options[i].modes & 1 << options->mode)
            long_options[used++] = all_options[i].option;
    while (code < 0 && (option = option_next(argc, argv, modes[options->mode].short_options, long_options)) != -1) {
        if (option == 'h') {
            modes[options->mode].help();
            code = CODE_OK;
        } else if (option == OPTION_STORE) {
            code = store_parse_option(options->subcommand, &options->store);
        } else if (!parse_option(options, option)) {
            code = log_help_hint(options->subcommand);
        }
    }
    return code;
}

int options_parse(struct run_options *options, int argc, char **argv)
{
    *options =
        (struct run_options){.subcommand = argv[0], .wait_ms = HF_FOREVER, .grace_ms = -1, .queue = -1, .sequence = -1};
    options->called_ms = clock_epoch_ms();
    while (strcmp(argv[0], modes[options->mode].name) != 0)
        options->mode++;
    if ((options->works = calloc((size_t)argc, sizeof(*options->works))) == NULL)
        return log_errno("cannot start");
    int code = parse_options(options, argc, argv);
    if (code < 0)
        code = (options->mode == MODE_WAIT ? parse_works : parse_operands)(options, argv + optind);
    return code >= 0 ? code : check(options);
}
