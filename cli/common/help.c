/* SPDX-License-Identifier: MIT */
/* The texts of --help. The manual is holdfast(1). */
#include "common/help.h"

#include <stdio.h>

#include <holdfast.h>

static void put(const char *text)
{
    fputs(text, stdout);
}

static void put_store(void)
{
    printf("The store URL comes from --store or $HOLDFAST_STORE. The default is a per-user file (sqlite:).\n"
           "Schemes (those in brackets are not in this build): %s\n",
           hf_schemes());
}

void help_main(void)
{
    put("Usage: holdfast run [options] NAME [--] COMMAND [argument...]\n"
        "       holdfast run [options] NAME -c 'SHELL COMMAND'\n"
        "       holdfast ls [options] [PATTERN]\n"
        "       holdfast show [options] NAME\n"
        "       holdfast break [options] NAME\n"
        "       holdfast doctor [options]\n"
        "       holdfast bench [options] [SCENARIO...]\n"
        "       holdfast schema mysql|postgresql|sqlite\n"
        "       holdfast --help | --version\n"
        "\n"
        "Holds a lock while a command runs, on one machine or across many.\n"
        "\n"
        "  run     run a command while holding the lock NAME\n"
        "  ls      list the locks that are held or waited for\n"
        "  show    show the holders and waiters of a lock\n"
        "  break   take a lock away from its holders\n"
        "  doctor  check the store for settings that endanger locks\n"
        "  bench   benchmark the store\n"
        "  schema  print the SQL that creates a store's tables\n"
        "\n"
        "See 'holdfast SUBCOMMAND --help' and the manual, holdfast(1).\n"
        "\n");
    put_store();
}

static void put_codes(void)
{
    put("Exit codes (-E replaces those of holdfast itself):\n"
        "  the command's own, or 128 + the signal that ended it\n"
        "  64   invalid command line\n"
        "  69   the store cannot be reached, is not in this build, or refuses; NAME is in use as another kind\n"
        "  71   out of memory, processes or descriptors\n"
        "  75   not acquired (see -E)\n"
        "  76   an outer 'holdfast run' holds NAME, so waiting would deadlock\n"
        "  77   this waiter was removed (see 'holdfast break')\n"
        "  79   the lock was lost or expired while the command ran\n"
        "  126  the command cannot be run\n"
        "  127  the command was not found\n"
        "\n");
}

void help_run(void)
{
    put("Usage: holdfast run [options] NAME [--] COMMAND [argument...]\n"
        "       holdfast run [options] NAME -c 'SHELL COMMAND'\n"
        "\n"
        "Waits for the lock NAME, runs COMMAND, releases the lock when COMMAND ends.\n"
        "\n"
        "  -n, --nonblock          fail at once if the lock is busy\n"
        "  -w, --wait TIME         wait at most TIME (default: no limit)\n"
        "  -E, --conflict-exit-code [OWN=]CODE\n"
        "                          exit with CODE instead of holdfast's own code OWN (default: 75, not acquired)\n"
        "  -q, --quiet             print no message if the lock is busy\n"
        "  -s, --shared            acquire a read lock\n"
        "  -x, --exclusive         acquire a write lock, which excludes readers (-s)\n"
        "      --permits N         use a semaphore with N permits\n"
        "      --weight N          take N of the permits\n"
        "      --fair              first come, first served\n"
        "  -c, --command SCRIPT    run SCRIPT with $SHELL or /bin/sh\n"
        "      --at-least TIME     keep the lock for at least TIME, even if COMMAND exits sooner\n"
        "      --max-hold TIME     hold the lock for at most TIME; COMMAND gets SIGTERM at TIME minus the grace\n"
        "      --lease TIME        use a fixed lease, never renewed; COMMAND gets SIGTERM at TIME minus the grace\n"
        "      --watchdog TIME     length of the automatically renewed lease (default: 30s)\n"
        "      --on-loss ACTION    what to do to COMMAND if the lock is lost: term (default), kill, stop or ignore\n"
        "      --revocable, --heed treat a polite 'holdfast break' as a loss of the lock (zookeeper: only)\n"
        "      --grace TIME        time from SIGTERM to SIGKILL (default: 5s, at most a third of the lease)\n"
        "      --note TEXT         description shown to other clients (default: the name of COMMAND)\n"
        "      --store URL         where the lock is kept\n"
        "      --verbose           report the wait, the acquire and the release\n"
        "      --help\n"
        "\n"
        "TIME: seconds (0.5), or with a unit: 250ms, 30s, 5m, 1h, 1d.\n"
        "COMMAND gets HOLDFAST_NAME, HOLDFAST_FENCE (a number that rises with each grant of NAME) and, with --lease,\n"
        "HOLDFAST_DEADLINE (seconds on CLOCK_BOOTTIME, the clock of the first number in /proc/uptime).\n"
        "\n");
    put_codes();
    put_store();
}

void help_ls(void)
{
    put("Usage: holdfast ls [options] [PATTERN]\n"
        "\n"
        "Lists the locks that are held or waited for. PATTERN is a shell pattern (* ? [a-z]) for their names.\n"
        "\n"
        "      --json        print JSON\n"
        "      --names       print only the names, one per line\n"
        "      --null        print only the names, NUL-terminated, for xargs -0\n"
        "      --store URL   where the locks are kept\n"
        "      --timeout TIME\n"
        "                    time limit for a reply from the store (default: 2s)\n"
        "      --help\n"
        "\n");
    put_store();
}

void help_show(void)
{
    put("Usage: holdfast show [options] NAME\n"
        "\n"
        "Shows each claim on the lock NAME: the holders, then the waiters in queue order.\n"
        "\n"
        "      --json        print JSON\n"
        "      --store URL   where the lock is kept\n"
        "      --timeout TIME\n"
        "                    time limit for a reply from the store (default: 2s)\n"
        "      --help\n"
        "\n");
    put_store();
}

void help_break(void)
{
    put("Usage: holdfast break [options] NAME\n"
        "\n"
        "Takes the lock NAME away from all its holders. They notice at their next renewal.\n"
        "Until then they may run at the same time as the next holder.\n"
        "\n"
        "      --claim ID    remove only this claim, held or waiting (see 'holdfast show')\n"
        "      --polite      only ask the holder to release the lock (zookeeper: only)\n"
        "      --yes         do not prompt (default: show the claims, prompt, and remove only those)\n"
        "      --store URL   where the lock is kept\n"
        "      --timeout TIME\n"
        "                    time limit for a reply from the store (default: 2s)\n"
        "      --help\n"
        "\n");
    put_store();
}

void help_doctor(void)
{
    put("Usage: holdfast doctor [options]\n"
        "\n"
        "Checks the store and explains how each finding affects locks. Changes no lock.\n"
        "\n"
        "      --json        print JSON\n"
        "      --store URL   the store\n"
        "      --timeout TIME\n"
        "                    time limit for a reply from the store (default: 2s)\n"
        "      --help\n"
        "\n"
        "Exit codes:\n"
        "  0    nothing endangers locks\n"
        "  64   invalid command line\n"
        "  69   the store cannot be reached, is not in this build, or refuses\n"
        "  71   out of memory or descriptors\n"
        "  78   a finding endangers locks\n"
        "\n");
    put_store();
}

void help_bench(void)
{
    put("Usage: holdfast bench [options] [SCENARIO...]\n"
        "\n"
        "Benchmarks the store from this machine with two processes. THIS PUTS THE STORE UNDER FULL LOAD.\n"
        "It uses only its own locks, up to 1,000 at once, named holdfast-bench- plus a random number.\n"
        "It releases all of them on exit, even when it is interrupted.\n"
        "\n"
        "  mutex      acquire and release an uncontended mutex\n"
        "  fair       the same with a fair mutex\n"
        "  reader     the same with a read lock\n"
        "  semaphore  the same with one of 10 permits\n"
        "  reentry    re-enter a lock that the thread holds\n"
        "  names      hold up to 1,000 locks at once\n"
        "  renewal    renew a held lock\n"
        "  threads    8 threads, each with its own lock\n"
        "  handoff    hand a lock over between two processes\n"
        "  herd       50 threads in two processes contend for one lock\n"
        "  waits      measure the cost of 20 idle waiters\n"
        "By default all scenarios run.\n"
        "\n"
        "      --seconds N    total duration, divided among the scenarios (default: 15)\n"
        "      --json         print JSON\n"
        "      --store URL    the store\n"
        "      --timeout N    time limit for a reply from the store (default: 2s)\n"
        "  -h, --help\n"
        "\n");
    put_store();
}

void help_schema(void)
{
    put("Usage: holdfast schema mysql|postgresql|sqlite\n"
        "\n"
        "Prints the SQL that creates a store's tables, so that an administrator can create them in advance.\n"
        "With create=no in the store URL, Holdfast does not create tables itself.\n");
}
