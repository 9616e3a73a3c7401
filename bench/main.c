/* SPDX-License-Identifier: MIT */
/*
 * bench [--full] [--folder FOLDER] [NAME...]
 *
 * Runs the named benchmarks, or all of them, and prints their tables. bench-redis is the same program with another
 * list of benchmarks. --full runs the long versions, which take minutes. The databases go into a temporary directory
 * in FOLDER, by default the working directory. The exit code is 1 after an error; a missed target is only printed.
 */
#include <ftw.h>
#include <getopt.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bench.h"

static int entry_remove(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
    (void)st;
    (void)type;
    (void)ftw;
    return remove(path);
}

/* Runs a benchmark in a child process, so that its memory and threads do not affect the next one. */
static int bench_run(const bench_entry *b, const char *parent, bool full)
{
    char  folder[PATH_MAX - 64], url[PATH_MAX];
    int   status = 0;
    pid_t pid;

    snprintf(folder, sizeof(folder), "%.3900s/bench-XXXXXX", parent);
    if (!mkdtemp(folder)) {
        perror(folder);
        return 1;
    }
    snprintf(url, sizeof(url), "sqlite://%s/locks.db", folder);
    bench_options options = {.full = full, .folder = folder, .url = url};
    fflush(stdout);
    if ((pid = fork()) == 0)
        exit(b->run(&options));
    if (pid < 0 || waitpid(pid, &status, 0) != pid)
        status = 1;
    nftw(folder, entry_remove, 16, FTW_DEPTH | FTW_PHYS);
    if (status != 0)
        fprintf(stderr, "bench %s failed (wait status 0x%x)\n", b->name, status);
    return status != 0;
}

static bool wanted(const char *name, int argc, char **argv)
{
    if (optind == argc)
        return true;
    for (int i = optind; i < argc; i++)
        if (strcmp(argv[i], name) == 0)
            return true;
    return false;
}

static void usage(void)
{
    fprintf(stderr, "usage: bench [--full] [--folder FOLDER]");
    for (const bench_entry *b = bench_table; b->name != NULL; b++)
        fprintf(stderr, " [%s]", b->name);
    fprintf(stderr, "\n");
    exit(64);
}

static void names_check(int argc, char **argv)
{
    for (int i = optind; i < argc; i++) {
        bool known = false;
        for (const bench_entry *b = bench_table; b->name != NULL; b++)
            known |= strcmp(argv[i], b->name) == 0;
        if (!known)
            usage();
    }
}

int main(int argc, char **argv)
{
    static const struct option known[] = {{"full", 0, NULL, 'f'}, {"folder", 1, NULL, 'd'}, {NULL, 0, NULL, 0}};
    static char                here[PATH_MAX];
    bool                       full = false;
    int                        failed = 0;

    if (!getcwd(here, sizeof(here)))
        return 1;
    for (int c; (c = getopt_long(argc, argv, "", known, NULL)) != -1;) {
        if (c == 'f')
            full = true;
        else if (c != 'd' || !realpath(optarg, here))
            usage();
    }
    names_check(argc, argv);
    for (const bench_entry *b = bench_table; b->name != NULL; b++)
        if (wanted(b->name, argc, argv))
            failed += bench_run(b, here, full);
    return failed != 0;
}
