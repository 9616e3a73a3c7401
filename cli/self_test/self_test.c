/* SPDX-License-Identifier: MIT */
/* `holdfast self-test`: starts agents as the clients do, and checks that their locks work on this machine. */
#include <stdio.h>
#include <string.h>

#include <holdfast.h>

#include "common/exit.h"
#include "common/subcommands.h"
#include "self_test/checks.h"

static const char usage[] =
    "Usage: holdfast self-test [URL]\n"
    "\n"
    "Checks that locks work on this machine, and prints one line for each check. It takes less than a minute.\n"
    "It starts and kills some processes of its own. Without URL, it uses $HOLDFAST_STORE or the store file.\n"
    "Its locks have new names that begin with holdfast-self-test/, and it touches no others.\n"
    "\n"
    "The exit code is 0 if no check has failed, 69 if the store cannot be opened, and 78 if another check has "
    "failed.\n";

static const struct check checks[] = {
    {"store", check_store},
    {"exclusion", check_exclusion},
    {"hand-over", check_hand_over},
    {"crowd", check_crowd},
    {"renewal", check_renewal},
    {"killed application", check_killed_application},
    {"killed agent", check_killed_agent},
    {"once", check_once},
    {"local zone", check_local_zone},
    {"named zone", check_named_zone},
};

#define CHECKS (sizeof(checks) / sizeof(checks[0]))

static void print_versions(void)
{
    uint32_t version = hf_version();
    char     system[128];

    system_describe(system, sizeof(system));
    printf("Holdfast %u.%u.%u on %s\n", (unsigned)(version >> 16), (unsigned)(version >> 8 & 0xff),
           (unsigned)(version & 0xff), system);
    fflush(stdout);
}

/* The system's own checks follow the others. Returns NULL after the last. */
static const struct check *check_at(size_t index)
{
    const struct check *check = index < CHECKS ? &checks[index] : &system_checks[index - CHECKS];

    return check->title != NULL ? check : NULL;
}

/* The trial keeps what earlier checks have learnt about the store. */
static enum outcome run_check(struct trial *trial, size_t index, const char *url)
{
    static const char *const words[] = {[PASSED] = "ok", [SKIPPED] = "skipped", [FAILED] = "FAILED"};

    *trial = (struct trial){.url = url, .in_memory = trial->in_memory, .has_pin = trial->has_pin};
    snprintf(trial->name, sizeof(trial->name), "holdfast-self-test/%lld-%lld-%lld", (long long)time(NULL),
             (long long)system_pid(), (long long)system_now_ms() * 100 + (long long)index);
    check_at(index)->run(trial);
    trial_finish(trial);
    printf("%-8s%s: %s\n", words[trial->outcome], check_at(index)->title, trial->text);
    fflush(stdout);
    return trial->outcome;
}

static int run_checks(const char *url)
{
    static struct trial trial;
    int                 counts[FAILED + 1] = {[PASSED] = 1};

    print_versions();
    if (run_check(&trial, 0, url) == FAILED) {
        puts("The other checks need a store. To name another one, run 'holdfast self-test URL'.\n"
             "If this store should have opened, please report the whole output above.");
        return CODE_STORE;
    }
    for (size_t i = 1; check_at(i) != NULL; i++)
        counts[run_check(&trial, i, url)]++;
    printf("%d passed, %d failed, %d skipped.\n", counts[PASSED], counts[FAILED], counts[SKIPPED]);
    if (counts[FAILED] == 0)
        return CODE_OK;
    puts("Do not rely on Holdfast with this machine and store. Please report the whole output above, which has no\n"
         "password. Say whether a second run fails in the same way, and whether the machine slept meanwhile.");
    return CODE_DANGER;
}

int self_test_main(int argc, char **argv)
{
    const char *word = argc > 1 ? argv[1] : NULL;

    if (argc == 2 && strcmp(word, APPLICATION_OPTION) == 0)
        return peer_relay();
    if (argc == 2 && (strcmp(word, "--help") == 0 || strcmp(word, "-h") == 0)) {
        fputs(usage, stdout);
        return CODE_OK;
    }
    if (argc > 2 || (word != NULL && (word[0] == '-' || word[0] == '\0'))) {
        fputs("holdfast: self-test takes only the URL of a store; see 'holdfast self-test --help'\n", stderr);
        return CODE_USAGE;
    }
    return run_checks(word);
}
