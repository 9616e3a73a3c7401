/* SPDX-License-Identifier: MIT */
/* Entry point of `holdfast`: dispatches to the subcommand. */
#include <errno.h>
#include <fcntl.h>
#include <locale.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <holdfast.h>

#include "common/exit.h"
#include "common/help.h"
#include "common/log.h"
#include "common/notices.h"
#include "common/subcommands.h"

static const struct subcommand {
    const char *name;
    int (*main)(int argc, char **argv);
    const char *arguments, *summary;
} subcommands[] = {
    {"run", run_main, "[options] NAME [--] COMMAND [argument...]", "run a command while holding the lock NAME"},
    {"once", run_main, "[options] NAME [--] COMMAND [argument...]", "run a command unless it has already succeeded"},
    {"wait", wait_main, "[options] NAME...", "wait until works of 'once' are done"},
    {"jobs", jobs_main, "[options] [PATTERN|NAME]", "list the periodic jobs, or the last runs of one"},
    {"lock", lock_main, "[options] --lease TIME NAME", "take a lock and print a token for it"},
    {"renew", renew_main, "[options] TOKEN", "extend the lease of a token"},
    {"unlock", unlock_main, "[options] TOKEN", "release the lock of a token"},
    {"guard", guard_main, "cat FILE | replace FILE [--] COMMAND [argument...]",
     "read or replace a file unless a later holder has used it"},
    {"ls", ls_main, "[options] [PATTERN]", "list the locks in use, and the marks of 'once'"},
    {"show", show_main, "[options] NAME", "show the holders, waiters and mark of a lock"},
    {"break", break_main, "[options] NAME", "take a lock away from its holders"},
    {"forget", forget_main, "[options] NAME", "remove the mark of 'once', so that the work runs again"},
    {"doctor", doctor_main, "[options]", "check the store for settings that endanger locks"},
    {"probe", probe_main, "[--leader] FILE [[--] COMMAND [argument...]]", "check a 'run' that leads or stands by"},
    {"top", top_main, "[options] [FILTER]", "watch the locks live"},
    {"metrics", metrics_main, "[options]", "print the state of the store for Prometheus"},
    {"bench", bench_main, "[options] [SCENARIO...]", "benchmark the store"},
    {"schema", schema_main, "[--guards | --protect TABLE] DIALECT",
     "print the SQL that creates a store's tables, the guards, or a table's protection"},
    {"serve", serve_main, "", "hold locks for a program in Go, Node or Java"},
    {"self-test", self_test_main, "[URL]", "check that the locks of 'serve' work on this machine"},
    {NULL, NULL, NULL, NULL},
};

/* Opens /dev/null on closed standard descriptors. Otherwise a file of the store could become standard output. */
static void fill_standard_descriptors(int mode)
{
    int fd;

    do {
        fd = open("/dev/null", mode);
    } while (fd >= 0 && fd <= STDERR_FILENO);
    if (fd >= 0)
        close(fd);
}

static void exit_by_signal(int number)
{
    _exit(CODE_SIGNAL + number);
}

/* The kernel drops each signal that a container's first process does not handle. */
static void handle_termination(void)
{
    static const int numbers[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM};
    struct sigaction before;

    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
        if (sigaction(numbers[i], NULL, &before) == 0 && before.sa_handler != SIG_IGN)
            sigaction(numbers[i], &(struct sigaction){.sa_handler = exit_by_signal}, NULL);
}

static void print_version(void)
{
    uint32_t version = hf_version();

    printf("holdfast %u.%u.%u\nstores: %s\n", (unsigned)(version >> 16), (unsigned)(version >> 8 & 0xff),
           (unsigned)(version & 0xff), hf_schemes());
}

static void print_help(void)
{
    for (const struct subcommand *each = subcommands; each->name != NULL; each++)
        printf("%-6s holdfast %s%s%s\n", each == subcommands ? "Usage:" : "", each->name,
               *each->arguments != '\0' ? " " : "", each->arguments);
    puts("       holdfast --help | --version | --notices\n\n"
         "Holds a lock while a command runs, on one machine or across many.\n");
    for (const struct subcommand *each = subcommands; each->name != NULL; each++)
        printf("  %-9s %s\n", each->name, each->summary);
    puts("\nSee 'holdfast SUBCOMMAND --help' and the manual, holdfast(1). Its section FILES says\n"
         "where the pages are that messages name, such as docs/operation/restore.md.\n");
    help_store();
}

static const char *join_names(char *text, size_t size)
{
    size_t used = 0;

    for (const struct subcommand *each = subcommands; each->name != NULL && used < size; each++)
        used += (size_t)snprintf(text + used, size - used, "%s%s", used > 0 ? ", " : "", each->name);
    return text;
}

static int dispatch(int argc, char **argv)
{
    char names[200];

    if (argc < 2)
        return log_usage("", "missing command; one of: %s", join_names(names, sizeof(names)));
    if (strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "-h") == 0) {
        print_help();
        return CODE_OK;
    }
    if (strcmp(argv[1], "--version") == 0 || strcmp(argv[1], "-V") == 0) {
        print_version();
        return CODE_OK;
    }
    if (strcmp(argv[1], "--notices") == 0) {
        fputs((const char *)notices, stdout);
        return CODE_OK;
    }
    for (const struct subcommand *each = subcommands; each->name != NULL; each++)
        if (strcmp(argv[1], each->name) == 0)
            return each->main(argc - 1, argv + 1);
    if (argv[1][0] == '-')
        return log_usage("", "unknown command '%s'; options go after the command, as in 'holdfast ls --store URL'",
                         hf_redact_url(argv[1], strlen(argv[1]) + 1));
    return log_usage("", "unknown command '%s'; one of: %s", hf_redact_url(argv[1], strlen(argv[1]) + 1),
                     join_names(names, sizeof(names)));
}

int main(int argc, char **argv)
{
    /* `lock` must notice that its token cannot be printed. */
    fill_standard_descriptors(argc > 1 && strcmp(argv[1], "lock") == 0 ? O_RDONLY : O_RDWR);
    /* Only character widths depend on the locale. Numbers and messages do not. */
    setlocale(LC_CTYPE, "");
    if (getpid() == 1)
        handle_termination();
    int code = dispatch(argc, argv);
    if ((fflush(stdout) != 0 || ferror(stdout)) && code == CODE_OK) {
        log_message("cannot write to standard output: %s", strerror(errno));
        code = CODE_SYSTEM;
    }
    return code;
}
