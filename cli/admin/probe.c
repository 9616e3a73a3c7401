/* SPDX-License-Identifier: MIT */
/* `holdfast probe`: the health check of a `holdfast run --probe-file` on this machine. It needs no store. */
#include <errno.h>
#include <getopt.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/exit.h"
#include "common/help.h"
#include "common/log.h"
#include "common/option.h"
#include "common/probe_file.h"
#include "common/subcommands.h"

static int run_check(char **command)
{
    execvp(command[0], command);
    int error = errno;
    log_message("cannot run %s: %s", command[0], strerror(error));
    return error == ENOENT ? CODE_NOT_FOUND : CODE_CANNOT_RUN;
}

static int probe(const char *path, bool must_lead, char **command)
{
    switch (probe_file_read(path)) {
    case PROBE_RUNNING:
        if (*command != NULL)
            return run_check(command);
        puts("running");
        return CODE_OK;
    case PROBE_WAITING:
        puts("waiting");
        return must_lead ? CODE_BUSY : CODE_OK;
    case PROBE_CONNECTING:
        log_message("the 'holdfast run' of %s has no answer from its store", path);
        return CODE_STORE;
    case PROBE_EXPIRED:
        log_message("the 'holdfast run' of %s is stopped or hangs, and its lease is over", path);
        return CODE_STORE;
    default:
        log_message("no 'holdfast run' is using --probe-file %s", path);
        return CODE_STORE;
    }
}

int probe_main(int argc, char **argv)
{
    static const struct option options[] = {{"leader", no_argument, NULL, 'l'}, {"help", no_argument, NULL, 'h'}, {0}};
    bool                       must_lead = false;

    for (int option; (option = option_next(argc, argv, "+h", options)) != -1;) {
        if (option == 'h') {
            help_probe();
            return CODE_OK;
        }
        if (option != 'l')
            return log_help_hint("probe");
        must_lead = true;
    }
    if (optind == argc)
        return log_usage("probe", "missing FILE, as in 'holdfast run --probe-file FILE'");
    char **command = argv + optind + 1;
    if (*command != NULL && (*command)[0] == '-' && strcmp(*command++, "--") != 0)
        return log_usage("probe", "put options before FILE");
    return probe(argv[optind], must_lead, command);
}
