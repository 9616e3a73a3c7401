/* SPDX-License-Identifier: MIT */
/* Entry point of `holdfast`: dispatches to the subcommand. */
#include <errno.h>
#include <fcntl.h>
#include <locale.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <holdfast.h>

#include "common/exit.h"
#include "common/help.h"
#include "common/log.h"
#include "common/subcommands.h"

/* Opens /dev/null on closed standard descriptors. Otherwise a file of the store could become standard output. */
static void fill_standard_descriptors(void)
{
    int fd;

    do {
        fd = open("/dev/null", O_RDWR);
    } while (fd >= 0 && fd <= STDERR_FILENO);
    if (fd >= 0)
        close(fd);
}

static void print_version(void)
{
    uint32_t version = hf_version();

    printf("holdfast %u.%u.%u\nstores: %s\n", (unsigned)(version >> 16), (unsigned)(version >> 8 & 0xff),
           (unsigned)(version & 0xff), hf_schemes());
}

static int dispatch(int argc, char **argv)
{
    static const struct {
        const char *name;
        int (*main)(int, char **);
    } subcommands[] = {{"run", run_main},       {"ls", ls_main},       {"show", show_main},    {"break", break_main},
                       {"doctor", doctor_main}, {"bench", bench_main}, {"schema", schema_main}};

    if (argc < 2)
        return log_usage("", "missing command; one of: run, ls, show, break, doctor, bench, schema");
    if (strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "-h") == 0) {
        help_main();
        return CODE_OK;
    }
    if (strcmp(argv[1], "--version") == 0 || strcmp(argv[1], "-V") == 0) {
        print_version();
        return CODE_OK;
    }
    for (size_t i = 0; i < sizeof(subcommands) / sizeof(subcommands[0]); i++)
        if (strcmp(argv[1], subcommands[i].name) == 0)
            return subcommands[i].main(argc - 1, argv + 1);
    return log_usage("", "unknown command '%s'; one of: run, ls, show, break, doctor, bench, schema", argv[1]);
}

int main(int argc, char **argv)
{
    fill_standard_descriptors();
    /* Only character widths depend on the locale. Numbers and messages do not. */
    setlocale(LC_CTYPE, "");
    int code = dispatch(argc, argv);
    if (fflush(stdout) != 0 && code == CODE_OK) {
        log_message("cannot write to standard output: %s", strerror(errno));
        code = CODE_SYSTEM;
    }
    return code;
}
