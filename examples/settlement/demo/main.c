/* SPDX-License-Identifier: MIT */

/*
 * The settlement example replays the requests with and without the lock, and prints both results. If the locks are
 * on a database server, the orders are in the same database and there are three runs (see README.md).
 *
 * The program executes itself to start workers and sweepers: `settlement worker FOLDER INPUT MODE`.
 */
#include "demo/folder.h"
#include "demo/report.h"
#include "demo/run.h"
#include "support/die.h"

#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define EXIT_INTERRUPTED 130

static const char usage[] = "usage: settlement [demo] [options]\n"
                            "  --store URL    the lock store (default: $HOLDFAST_STORE, or a temporary file);\n"
                            "                 mysql: and postgresql: also hold the orders, in tables settlement_*\n"
                            "  --input FILE   the requests (default: requests.csv of the source tree)\n"
                            "  --workers N    number of worker processes, 2 to 32 (default: 8)\n"
                            "  --folder DIR   parent of the temporary folder (default: $TMPDIR, the build, /tmp)\n"
                            "  --once         use hf_once() in place of the lock\n"
                            "  --keep         keep the temporary folder and the tables\n"
                            "  --quiet        print only the report\n";

struct options {
    const char *store, *input, *folder;
    int         workers;
    bool        once, keep, quiet;
};

static bool options_read(struct options *options, int argc, char *argv[])
{
    static const struct option names[] = {{"store", required_argument, NULL, 's'},
                                          {"input", required_argument, NULL, 'i'},
                                          {"workers", required_argument, NULL, 'w'},
                                          {"folder", required_argument, NULL, 'f'},
                                          {"keep", no_argument, NULL, 'k'},
                                          {"quiet", no_argument, NULL, 'q'},
                                          {"once", no_argument, NULL, 'o'},
                                          {"help", no_argument, NULL, 'h'},
                                          {NULL, 0, NULL, 0}};
    int                        letter;
    *options = (struct options){getenv("HOLDFAST_STORE"), SETTLEMENT_INPUT, NULL, 8, false, false, false};
    while ((letter = getopt_long(argc, argv, "", names, NULL)) != -1) {
        switch (letter) {
        case 's':
            options->store = optarg;
            break;
        case 'i':
            options->input = optarg;
            break;
        case 'w':
            options->workers = atoi(optarg);
            break;
        case 'f':
            options->folder = optarg;
            break;
        case 'o':
            options->once = true;
            break;
        case 'k':
            options->keep = true;
            break;
        case 'q':
            options->quiet = true;
            break;
        case 'h':
            fputs(usage, stdout);
            exit(EXIT_SUCCESS);
        default:
            return false;
        }
    }
    return optind == argc && options->workers >= 2 && options->workers <= 32;
}

/* Children get the store URL from the environment and not as an argument, because it may contain a password. */
static void store_choose(const char *url, const char *folder)
{
    char path[PATH_MAX], own[PATH_MAX + 16];
    run_path(path, folder, "locks.db");
    snprintf(own, sizeof own, "sqlite://%s", path);
    setenv("HOLDFAST_STORE", url != NULL && *url != '\0' ? url : own, 1);
}

/* The wait covers the minute in which new Redlock servers do not vote. */
static void store_require_stamps(hf_client *client)
{
    char     stamp[HF_STAMP_SIZE];
    hf_lock *lock;
    hf_error err;
    if (hf_mutex(&lock, client, "settle-probe", NULL, &err) != HF_OK || hf_acquire(lock, 90000, NULL, &err) != HF_OK)
        die("%s", err.text);
    int status = hf_stamp(lock, stamp, &err);
    hf_release(lock, NULL);
    hf_free(lock);
    if (status != HF_OK)
        die("the guards need a stamp: %s", err.text);
}

/* Opens the store before any child starts, so that a wrong URL is reported once instead of ten times. */
static void store_try(bool once)
{
    hf_lock   *lock = NULL;
    hf_client *client;
    hf_error   err;
    if (hf_open(&client, NULL, NULL, &err) != HF_OK)
        die("%s", err.text);
    if (strncmp(hf_client_url(client), "memory:", 7) == 0)
        die("memory: works within one process, but this example starts several; choose another store");
    if (once && hf_once(&lock, client, "settle", HF_ONCE_OPTIONS(.keep_ms = HF_LEASE_MIN_MS), NULL, &err) != HF_OK)
        die("%s; run the example without --once", err.text);
    hf_free(lock);
    store_require_stamps(client);
    hf_close(client, 0);
}

static bool run_mode(const struct options *options, const char *folder, const struct mode *mode, struct tally *tally)
{
    struct supervisor_options supervisor = {
        .input = options->input, .workers = options->workers, .mode = mode, .quiet = options->quiet};
    char subfolder[PATH_MAX];
    folder_create_child(subfolder, folder, mode->name);
    supervisor.folder = subfolder;
    return supervisor_run(&supervisor, tally);
}

/* The last mode is the control. */
static int demo_runs(const struct options *options, const char *folder, const char *const modes[])
{
    struct tally runs[RUNS_MAX];
    int          count = 0;
    for (; modes[count] != NULL; count++)
        if (!run_mode(options, folder, mode_find(modes[count]), &runs[count]))
            return EXIT_INTERRUPTED;
    report_table(runs, count);
    return report_verdict(runs, count) ? EXIT_SUCCESS : EXIT_FAILURE;
}

static int demo(const struct options *options, const char *folder)
{
    const char *first = options->once ? "once" : "locked";
    store_choose(options->store, folder);
    store_try(options->once);
    if (!run_is_single_db())
        return demo_runs(options, folder, (const char *[]){first, "unlocked", NULL});
    int code = demo_runs(options, folder, (const char *[]){first, "short-leases", "unversioned", NULL});
    if (!options->keep) {
        orders_remove(getenv("HOLDFAST_STORE"));
        ledger_remove(getenv("HOLDFAST_STORE"));
    }
    return code;
}

static int child(char *argv[])
{
    struct run run;
    run_open(&run, argv[2], argv[3], mode_find(argv[4]));
    if (strcmp(argv[1], "worker") == 0)
        worker_run(&run);
    else
        sweeper_run(&run);
    run_close(&run);
    return EXIT_SUCCESS;
}

int main(int argc, char *argv[])
{
    struct options options;
    char           folder[PATH_MAX];
    if (argc == 5 && (strcmp(argv[1], "worker") == 0 || strcmp(argv[1], "sweep") == 0))
        return child(argv);
    if (argc > 1 && strcmp(argv[1], "demo") == 0)
        argc--, argv++;
    if (!options_read(&options, argc, argv)) {
        fputs(usage, stderr);
        return 2;
    }
    folder_create(folder, options.folder, options.keep);
    return demo(&options, folder);
}
