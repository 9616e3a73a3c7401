/* SPDX-License-Identifier: MIT */
/*
 * The torture test: mutual exclusion under faults, on any store. Workers lock names of all kinds while faults hit
 * processes and servers, and a checker examines their log. This file is the command line; run.h describes the
 * processes.
 */
#include <getopt.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "coordinator.h"
#include "lib/apitest.h"
#include "processes.h"
#include "programs.h"
#include "schedule.h"

static void usage(FILE *out)
{
    fprintf(out, "usage: torture --on FIXTURE | --store URL [option...] [-- PROGRAM...]\n"
                 "       torture --list\n"
                 "\n"
                 "  --on FIXTURE      start a private store and inject faults into it; --list names the fixtures\n"
                 "  --variant NAME    use a variant of the fixture\n"
                 "  --store URL       use an existing store, with faults only in the client processes; the lock\n"
                 "                    names begin with holdfast-torture/\n"
                 "  --query TEXT      append parameters to the fixture's URL (\"replicas=1\")\n"
                 "  --seconds N       duration (10); several times as long if the run has too few grants or too\n"
                 "                    low a median validity, or lacks the overlaps for --control or --must-break\n"
                 "  --seed N          seed of the fault schedule and of the workers' choices (the time)\n"
                 "  --processes N     client processes (6)\n"
                 "  --threads N       threads per process (1)\n"
                 "  --mix LIBRARY     every second process uses this libholdfast.so.0, such as that of a release\n"
                 "  --name-sets N     sets of ten names (1); the threads of each process take them in turn\n"
                 "  --lease MS        lease of all grants (1000)\n"
                 "  --only F,F...     inject only these faults\n"
                 "  --stall MS        inject only stops of all clients, each this long and at most a fifth of the\n"
                 "                    lease; no grant may be lost to them\n"
                 "  --calm            inject no faults\n"
                 "  --busy            hold very briefly, so that the store is the bottleneck\n"
                 "  --control         run without locking; succeeds only if the checks fail\n"
                 "  --must-break      succeed only if grants overlap outside the guarantee, and never inside it\n"
                 "  --min-grants N    fail with fewer grants (1)\n"
                 "  --min-validity N  fail if the median grant begins with less than N percent of its lease (80)\n"
                 "  --told MS         slack for a busy machine: how long after the next grant a loss may be reported\n"
                 "                    (250), and how long a call may exceed its limit (at least 1000)\n"
                 "  --skew MODULE    module that steps wall clocks (libtest_skew.so)\n"
                 "  --plan           print the fault schedule and exit\n"
                 "  --json           print one line of JSON instead of the table\n"
                 "  --keep           keep the run's folder (log, counters, servers' data)\n"
                 "\n"
                 "PROGRAM replaces the client processes and the checks. It gets HOLDFAST_STORE and TORTURE_SLOT.\n"
                 "Exit: 0 all checks pass; 1 a check failed; 2 usage; 3 the run could not start.\n");
}

static void usage_fail(const char *what, const char *which)
{
    if (what)
        fprintf(stderr, "torture: %s%s\n", what, which);
    usage(stderr);
    exit(2);
}

static void faults_list(const fault_type *faults)
{
    for (; faults && faults->name; faults++)
        printf("    %-18s %s\n", faults->name, faults->description);
}

static void fixtures_list(void)
{
    printf("all fixtures, and --store URL: client processes\n");
    faults_list(process_faults);
    for (int i = 0; fixture_at(i); i++) {
        const fixture *b = fixture_at(i);
        printf("\n%s: %s\n", b->name, b->description);
        if (b->variants)
            printf("    --variant %s\n", b->variants);
        faults_list(b->faults);
    }
}

/* ------------------------------------------------------------------ options ----------------------------------- */

static int64_t number(const char *option, const char *text, int64_t min, int64_t max)
{
    char   *end;
    int64_t value = strtoll(text, &end, 10);

    if (*text == '\0' || *end != '\0' || value < min || value > max)
        usage_fail("invalid value for ", option);
    return value;
}

static bool flag_read(run *r, int c)
{
    switch (c) {
    case 'c':
        r->calm = true;
        return true;
    case 'b':
        r->busy = true;
        return true;
    case 'x':
        r->control = true;
        return true;
    case 'm':
        r->must_break = true;
        return true;
    case 'P':
        r->plan_only = true;
        return true;
    case 'j':
        r->json = true;
        return true;
    case 'k':
        r->keep = true;
        return true;
    default:
        return false;
    }
}

static bool number_read(run *r, int c)
{
    switch (c) {
    case 's':
        r->seconds = number("--seconds", optarg, 1, 1000000);
        return true;
    case 'r':
        r->seed = strtoull(optarg, NULL, 10);
        return true;
    case 'p':
        r->processes = (int)number("--processes", optarg, 1, SLOTS_MAX);
        return true;
    case 't':
        r->threads = (int)number("--threads", optarg, 1, 1000);
        return true;
    case 'n':
        names_multiply((int)number("--name-sets", optarg, 1, NAME_SETS_MAX));
        return true;
    case 'l':
        r->lease_ms = number("--lease", optarg, 100, 3600000);
        return true;
    case 'S':
        r->stall_ms = number("--stall", optarg, 1, 3600000);
        r->process_faults = stall_faults;
        return true;
    case 'd':
        r->slack_ms = number("--told", optarg, 1, 3600000);
        return true;
    case 'V':
        r->min_validity = (double)number("--min-validity", optarg, 0, 100) / 100;
        return true;
    case 'g':
        r->min_grants = number("--min-grants", optarg, 0, INT64_C(1) << 40);
        return true;
    default:
        return false;
    }
}

static void text_read(run *r, int c)
{
    switch (c) {
    case 'u':
        r->store = optarg;
        break;
    case 'o':
        r->fixture = fixture_find(optarg);
        if (!r->fixture)
            usage_fail("no such fixture in this build: ", optarg);
        break;
    case 'v':
        r->config.variant = optarg;
        break;
    case 'q':
        r->config.query = optarg;
        break;
    case 'M':
        r->other_library = optarg;
        break;
    case 'w':
        r->config.skew = optarg;
        break;
    case 'f':
        r->only = optarg;
        break;
    case 'L':
        fixtures_list();
        exit(0);
    case 'h':
        usage(stdout);
        exit(0);
    default:
        usage_fail(NULL, NULL);
    }
}

static const struct option known[] = {
    {"on", 1, NULL, 'o'},         {"variant", 1, NULL, 'v'},      {"store", 1, NULL, 'u'},
    {"query", 1, NULL, 'q'},      {"seconds", 1, NULL, 's'},      {"seed", 1, NULL, 'r'},
    {"threads", 1, NULL, 't'},    {"processes", 1, NULL, 'p'},    {"lease", 1, NULL, 'l'},
    {"only", 1, NULL, 'f'},       {"calm", 0, NULL, 'c'},         {"busy", 0, NULL, 'b'},
    {"control", 0, NULL, 'x'},    {"must-break", 0, NULL, 'm'},   {"skew", 1, NULL, 'w'},
    {"min-grants", 1, NULL, 'g'}, {"plan", 0, NULL, 'P'},         {"json", 0, NULL, 'j'},
    {"keep", 0, NULL, 'k'},       {"list", 0, NULL, 'L'},         {"help", 0, NULL, 'h'},
    {"told", 1, NULL, 'd'},       {"min-validity", 1, NULL, 'V'}, {"stall", 1, NULL, 'S'},
    {"name-sets", 1, NULL, 'n'},  {"mix", 1, NULL, 'M'},          {NULL, 0, NULL, 0},
};

static void variant_check(const char *words, const char *word)
{
    const char *found = words ? strstr(words, word) : NULL;
    size_t      len = strlen(word);

    for (; found; found = strstr(found + 1, word))
        if ((found == words || found[-1] == ' ') && (found[len] == '\0' || found[len] == ' '))
            return;
    usage_fail("this fixture has no such variant: ", word);
}

static void only_check(const run *r)
{
    char *all = strdup(r->only), *rest = all;

    for (const char *name; (name = strsep(&rest, ",")) != NULL;) {
        bool found = false;
        for (const fault_type *f = process_faults; f->name; f++)
            found |= strcmp(f->name, name) == 0;
        for (const fault_type *f = r->fixture->faults; f && f->name; f++)
            found |= strcmp(f->name, name) == 0;
        if (!found)
            usage_fail("this fixture has no such fault: ", name);
    }
    free(all);
}

static void options_read(run *r, int argc, char **argv)
{
    for (int c; (c = getopt_long(argc, argv, "", known, NULL)) != -1;)
        if (!flag_read(r, c) && !number_read(r, c))
            text_read(r, c);
    if (optind < argc && strcmp(argv[optind - 1], "--") == 0)
        r->program = argv + optind;
    if ((optind != argc && r->program == NULL) || (r->fixture != NULL) == (r->store != NULL))
        usage_fail(NULL, NULL);
    if (r->store)
        r->fixture = fixture_for_url(r->store);
    if (*r->config.variant)
        variant_check(r->fixture->variants, r->config.variant);
    if (r->stall_ms > 0 && (r->only || r->calm || r->stall_ms > r->lease_ms / 5))
        usage_fail("--stall needs a --lease of five times its length, and excludes --only and --calm", "");
    if (name_count > NAMES && strcmp(r->fixture->name, "redlock") == 0)
        usage_fail("--name-sets does not work with Redlock, whose faults know only the first set", "");
    if (r->only)
        only_check(r);
    if (r->fixture->single_process) {
        r->threads *= r->processes;
        r->processes = 1;
    }
}

/* ------------------------------------------------------------------ the program ------------------------------- */

/* A unique prefix keeps the run's names apart from those of other users and other runs. */
static void names_make_unique(const run *r)
{
    char prefix[64];

    snprintf(prefix, sizeof(prefix), "holdfast-torture/%llx/", (unsigned long long)r->seed ^ (unsigned)getpid());
    names_prefix(prefix);
}

int main(int argc, char **argv)
{
    run r = {.seconds = 10, .processes = 6, .threads = 1, .lease_ms = 1000, .min_grants = 1, .min_validity = 0.8};

    r.config = (fixture_config){.query = "", .variant = ""};
    r.process_faults = process_faults;
    r.seed = (uint64_t)now_us();
    options_read(&r, argc, argv);
    if (r.fixture->prepare)
        r.fixture->prepare(&r.config, argv);
    if (r.store)
        names_make_unique(&r);
    setvbuf(stdout, NULL, _IOLBF, 0);
    store_begin("memory:"); /* called only to create test_folder */
    r.folder = r.config.folder = test_folder;
    r.config.lease_ms = r.lease_ms;
    r.config.processes = r.processes;
    r.config.seed = r.seed;
    r.shared = mmap(NULL, sizeof(*r.shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (r.shared == MAP_FAILED) {
        perror("mmap");
        return 3;
    }
    int result = r.program != NULL ? programs_run(&r) : coordinator_run(&r);
    if (r.keep)
        fprintf(stderr, "torture: kept %s\n", r.folder);
    else
        store_end();
    return result;
}
