/* SPDX-License-Identifier: MIT */
/* Runs the workers with hf_once() and as a control, audits the marks, and prints a row for each run. See README.md. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include "lib/timing.h"
#include "run.h"

#define KEYS_MIN 16
#define KEYS_MAX 1000000

static const char usage[] =
    "usage: once_faults URL [KEYS [once|control]]    16 to 1000000 keys; default: 2000, both runs\n";

struct audit {
    int redone, doubles, undone, wrong;
};

static struct audit audit_keys(const struct run *run)
{
    hf_client   *client = open_client(run);
    struct audit audit = {.wrong = run->other_answers};

    for (const struct key *key = run->keys; key < run->keys + run->key_count; key++) {
        int64_t mark = read_mark(run, client, key);
        audit.redone += key->writes > 1;
        audit.undone += mark == 0;
        audit.doubles += key->successes > 1 || (mark != 0 && mark != key->ledger);
        audit.wrong += mark != key->first_answer || mark == key->unmarked;
    }
    hf_close(client, 1000);
    return audit;
}

static bool check(bool good, const char *failure)
{
    if (!good)
        printf("FAILED: %s\n", failure);
    return good;
}

static bool judge(const struct run *run, const struct audit *audit)
{
    if (run->control)
        return check(audit->doubles > 0, "the control shows no doubles, so the faults prove nothing");
    return check(audit->doubles == 0, "keys were done twice") && check(audit->undone == 0, "keys were left undone") &&
           check(audit->wrong == 0, "callers did not get the first result") &&
           check(run->late_writes > 0 && run->late_marks > 0, "no stopped worker was refused by both ledger and store");
}

static bool run_and_report(const char *url, int keys, bool control)
{
    size_t      size = sizeof(struct run) + (size_t)keys * sizeof(struct key);
    struct run *run = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    int64_t     start_ms = timing_now_ms();

    if (!check(run != MAP_FAILED, "out of memory"))
        return false;
    run->url = url;
    run->key_count = keys;
    run->control = control;
    snprintf(run->prefix, sizeof run->prefix, "once-%lld-%d", (long long)time(NULL), rand());
    if (!check(supervise(run), "the run did not finish"))
        return false;

    struct audit audit = audit_keys(run);
    printf("%-15.*s %-7s %5d %6d %6d %12d %11d %7d %8d %7d %6d %8.1f\n", (int)strcspn(url, ":"), url,
           control ? "control" : "once", keys, (int)run->kills, (int)run->stops, (int)run->late_writes,
           (int)run->late_marks, audit.redone, audit.doubles, audit.undone, audit.wrong,
           (double)(timing_now_ms() - start_ms) / 1000);
    return judge(run, &audit);
}

int main(int argc, char **argv)
{
    long keys = argc > 2 ? strtol(argv[2], NULL, 10) : 2000;
    bool once = argc < 4 || strcmp(argv[3], "once") == 0, control = argc < 4 || strcmp(argv[3], "control") == 0;

    if (argc < 2 || argc > 4 || argv[1][0] == '-' || keys < KEYS_MIN || keys > KEYS_MAX || !(once || control)) {
        fputs(usage, stderr);
        return 2;
    }
    srand((unsigned)time(NULL) ^ (unsigned)getpid() << 8);
    puts("store           run      keys  kills  stops  late writes  late marks  redone  doubles  undone  wrong  "
         "seconds");
    if (once && !run_and_report(argv[1], (int)keys, false))
        return 1;
    return control && !run_and_report(argv[1], (int)keys, true);
}
