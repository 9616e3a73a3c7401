/* SPDX-License-Identifier: MIT */
/* The texts of --help. The manual is holdfast(1). */
#include "common/help.h"

#include <stdio.h>

#include <holdfast.h>

static void put(const char *text)
{
    fputs(text, stdout);
}

void help_store(void)
{
    printf("The store URL comes from --store, $HOLDFAST_STORE, the file $HOLDFAST_STORE_FILE or /etc/holdfast/store.\n"
           "sqlite: is this user's local file. Outside a container, a plain 'holdfast run' uses it by default.\n"
           "Schemes (those in brackets are not in this build): %s\n",
           hf_schemes());
}

static void put_wait_options(void)
{
    put("  -n, --nonblock          fail at once if the lock is busy\n"
        "  -w, --wait TIME         wait at most TIME (default: no limit)\n"
        "      --queue N           fail if N others are already waiting with --queue\n"
        "      --supersede         the newest caller wins: an older one that waits or comes late exits with 77\n"
        "      --sequence N        with --supersede: the higher N is newer, such as a build number\n"
        "      --fair              first come, first served\n"
        "  -E, --conflict-exit-code [OWN=]CODE\n"
        "                          exit with CODE instead of holdfast's own code OWN (default: 75, not acquired)\n"
        "  -q, --quiet             print no message if the lock is busy, or the work is done\n");
}

static void put_kind_options(void)
{
    put("  -s, --shared            acquire a read lock\n"
        "  -x, --exclusive         acquire a write lock, which excludes readers (-s)\n"
        "      --permits N         use a semaphore with N permits\n"
        "      --weight N          take N of the permits\n");
}

static void put_command_options(void)
{
    put("  -c, --command SCRIPT    run SCRIPT with $SHELL or /bin/sh\n"
        "      --max-hold TIME     hold the lock for at most TIME; COMMAND gets SIGTERM at TIME minus the grace\n"
        "      --lease TIME        use a fixed lease, never renewed; COMMAND gets SIGTERM at TIME minus the grace\n"
        "      --watchdog TIME     length of the automatically renewed lease (default: 30s)\n"
        "      --on-loss ACTION    what to do to COMMAND if the lock is lost: term (default), kill, stop or ignore\n"
        "      --on-end SCRIPT     run SCRIPT when COMMAND exits (HOLDFAST_LOST=0) or the lock is lost (1)\n"
        "      --revocable, --heed treat a polite 'holdfast break' as a loss of the lock (zookeeper: only)\n"
        "      --grace TIME        time from SIGTERM to SIGKILL (default: 5s, at most a third of the lease)\n"
        "      --reload-signal SIGNAL\n"
        "                          SIGNAL, such as HUP, does not tell COMMAND to stop, and ends no wait\n"
        "      --reload-master SIGNAL\n"
        "                          the same, but only the daemon's master gets SIGNAL, not its workers or a shell\n"
        "      --forking           hold the lock for daemons too, and not only for COMMAND's background processes\n"
        "      --kill-leftovers    if COMMAND is killed or stopped, end the processes that it leaves after the grace,\n"
        "                          instead of keeping the lock for them (default for a periodic job)\n"
        "      --metrics-dir DIR   add this run's figures to a file in DIR, for the node exporter\n"
        "      --note TEXT         description shown to other clients (default: the name of COMMAND)\n");
}

static void put_last_options(void)
{
    put("      --store URL         where the lock is kept\n"
        "      --require-shared    fail if the store is local, and so excludes no other machine\n"
        "      --server-timeout TIME\n"
        "                          how long the store may take for each reply (default: the URL's, or 2s)\n"
        "      --verbose           report the wait and its outcome\n"
        "      --help\n"
        "\n"
        "TIME: seconds (0.5), or with a unit: 250ms, 30s, 5m, 1h30m, 1d, 1w, PT10M.\n");
}

static void put_variables(void)
{
    put("COMMAND gets HOLDFAST_NAME, HOLDFAST_FENCE (a number that rises with each grant of NAME) and, with --lease,\n"
        "HOLDFAST_DEADLINE (seconds on CLOCK_BOOTTIME, the clock of the first number in /proc/uptime).\n"
        "A guard refuses a holder that has lost the lock: give it HOLDFAST_STAMP before the first read, see\n"
        "holdfast-guards(7). A grant without a stamp gets the reason in HOLDFAST_NO_STAMP.\n");
}

static void put_wait_codes(void)
{
    put("\n"
        "Exit codes (-E replaces those of holdfast itself):\n"
        "  64   invalid command line\n"
        "  69   the store cannot be reached, is not in this build, or refuses; NAME is in use as another kind\n"
        "  71   out of memory, processes or descriptors; output cannot be written\n"
        "  75   not acquired (see -E)\n"
        "  76   an outer 'holdfast run' holds NAME, so waiting would deadlock\n"
        "  77   this waiter was removed by 'holdfast break' or --supersede\n");
}

static void put_command_codes(void)
{
    put_wait_codes();
    put("  79   the lock was lost or expired while the command ran\n"
        "  126  the command cannot be run\n"
        "  127  the command was not found\n"
        "  otherwise the command's own, or 128 + the signal that ended it\n"
        "\n");
}

void help_run(void)
{
    put("Usage: holdfast run [options] NAME [--] COMMAND [argument...]\n"
        "       holdfast run [options] NAME -c 'SHELL COMMAND'\n"
        "\n"
        "Waits for the lock NAME, runs COMMAND, and releases the lock when COMMAND exits.\n"
        "After a stop or a fatal signal, the lock also waits for the processes that COMMAND has started.\n"
        "\n");
    put_wait_options();
    put_kind_options();
    put("      --at-least TIME     keep the lock for at least TIME, even if COMMAND exits sooner\n"
        "      --standby           after a loss, wait again and restart COMMAND; also wait for a store that is down\n"
        "      --probe-file FILE   keep the state in FILE, for 'holdfast probe'\n");
    put_command_options();
    put_last_options();
    put_variables();
    put("With --permits N it gets HOLDFAST_PERMIT, the lowest number from 0 to N-1 that no other command has.\n");
    put_command_codes();
    help_store();
}

void help_once(void)
{
    put("Usage: holdfast once --every PERIOD|--keep TIME [options] NAME [--] COMMAND [argument...]\n"
        "       holdfast once --every PERIOD|--keep TIME [options] NAME -c 'SHELL COMMAND'\n"
        "\n"
        "Runs COMMAND under the lock NAME, and marks NAME done if COMMAND exits with 0. Callers that waited or come\n"
        "later then exit with 0 without running it. If COMMAND fails or loses the lock, the next caller runs it.\n"
        "So it does if a signal has told COMMAND to stop, or if the machine dies between the work and the mark.\n"
        "\n"
        "      --every PERIOD      one success for each time of a cron expression, such as '0 9,17 * * 1-5',\n"
        "                          or per minute, hour, day, week, month, quarter, year or TIME\n"
        "      --zone ZONE         time zone of the periods, such as Europe/Berlin (default: the host's)\n"
        "      --offset TIME       periods begin this much later: 3h, 23:30, -15m; a cron expression needs none\n"
        "      --period LABEL      run or make up this period, as HOLDFAST_PERIOD names it (default: the current one)\n"
        "      --after OTHER       first wait until the work OTHER is done; repeat the option for each work\n"
        "      --force             forget the mark first, so that work which is done or given up runs again\n"
        "      --keep TIME         how long the store remembers the outcome, from COMMAND's end; needed without "
        "--every\n"
        "      --result            store COMMAND's standard output (up to 64 KiB), or print it if NAME is done\n"
        "      --request-file FILE bind NAME to the contents of FILE (-: standard input)\n"
        "      --request-text TEXT bind NAME to TEXT\n"
        "      --tries N           give up after N failures, until --keep is over or 'holdfast forget' is run\n");
    put_wait_options();
    put_command_options();
    put_last_options();
    put_variables();
    put_command_codes();
    put("Exit codes if NAME has a mark:\n"
        "  0    already done; it says by whom and when on a terminal, or with --verbose\n"
        "  65   NAME is bound to another request\n"
        "  80   all tries have failed, of NAME or of a work of --after\n"
        "  81   already done, but that run lost output, or the output for --result is cut or was not stored\n"
        "\n");
    help_store();
}

void help_wait(void)
{
    put("Usage: holdfast wait [options] NAME...\n"
        "\n"
        "Waits until 'holdfast once' has done these works. It takes no lock and changes no mark.\n"
        "A periodic job must be done for the period in which the wait began.\n"
        "\n"
        "      --count N           wait for any N of them (default: all)\n"
        "      --every PERIOD, --zone ZONE, --offset TIME\n"
        "                          the schedule of all the jobs, as for 'once' (default: each job's own)\n"
        "      --period LABEL      with --every: wait for this period instead of the current one\n"
        "  -n, --nonblock          look only once\n"
        "  -w, --wait TIME         wait at most TIME (default: no limit)\n"
        "  -E, --conflict-exit-code [OWN=]CODE\n"
        "                          exit with CODE instead of holdfast's own code OWN (default: 75)\n"
        "  -q, --quiet             do not say what is missing\n"
        "      --verbose           say what is missing whenever that changes, even without a terminal\n"
        "      --store URL         where the marks are kept\n"
        "      --require-shared    fail if the store is local, and so excludes no other machine\n"
        "      --server-timeout TIME\n"
        "                          time limit for a reply from the store (default: 2s)\n"
        "      --help\n"
        "\n"
        "Exit codes:\n"
        "  0    done\n"
        "  69   the store cannot be reached, or has no marks\n"
        "  75   not done in time\n"
        "  80   too many works have failed all their --tries, or have lost their output\n"
        "\n");
    help_store();
}

void help_jobs(void)
{
    put("Usage: holdfast jobs [options] [PATTERN|NAME]\n"
        "\n"
        "Lists the jobs of 'holdfast once --every': done, running, failed, given up, missed or expected.\n"
        "A shell pattern selects jobs. For the NAME of one job, it also shows the last 20 runs and missed periods.\n"
        "LEFTOVERS names the processes for which a job's lock is kept after its command has ended.\n"
        "\n"
        "      --schedule FILE\n"
        "                    list the jobs of FILE instead, and whether each is late. FILE has lines such as\n"
        "                        STRICT=yes\n"
        "                        CRON_TZ=Europe/Berlin\n"
        "                        0 3 * * 1-5   2h   nightly/report\n"
        "                        @monthly      1d   billing/invoices   since 2026-04-01\n"
        "                        0 0/5 * * * ? 4m   sync/feeds         tolerate 2\n"
        "                    with a cron expression, how long the job may take, and its name\n"
        "      --check       exit with 82 if a job's last run has failed, if it has missed its time, or if no job is\n"
        "                    listed. With --schedule, exit with 82 if a job of FILE is late\n"
        "      --json        print JSON\n"
        "      --expect      announce the job NAME, or its new --every; it is due by the end of the next period\n"
        "      --every PERIOD, --zone ZONE, --offset TIME\n"
        "                    with --expect: the job's schedule, as for 'once'\n"
        "      --forget      forget the retired job NAME and its history. A period that is done does not run\n"
        "                    again, but --after no longer finds it\n"
        "      --store URL   where the jobs are kept\n"
        "      --timeout TIME\n"
        "                    time limit for a reply from the store (default: 2s)\n"
        "      --help\n"
        "\n");
    help_store();
}

void help_lock(void)
{
    put("Usage: holdfast lock [options] --lease TIME NAME\n"
        "\n"
        "Waits for the lock NAME, prints a token and exits. The lock stays held until its lease ends or any machine\n"
        "runs 'holdfast unlock TOKEN'. Only 'holdfast renew TOKEN' extends it.\n"
        "\n"
        "      --lease TIME        how long the lock is held (required)\n"
        "      --fence             print the fence after the token\n"
        "      --note TEXT         description shown to other clients\n");
    put_wait_options();
    put_kind_options();
    put_last_options();
    put_wait_codes();
    put("  79   the lock was lost before its token was made\n"
        "\n");
    help_store();
}

static void put_token_options(void)
{
    put("  -w, --wait TIME   retry for TIME while the store is unreachable\n"
        "                    (default: 10s for unlock without --timeout, otherwise one try)\n"
        "  -E, --conflict-exit-code [OWN=]CODE\n"
        "                    exit with CODE instead of OWN (default: 79)\n"
        "      --store URL   where the lock is kept\n"
        "      --timeout TIME\n"
        "                    time limit for a reply from the store (default: 2s)\n"
        "      --help\n"
        "\n"
        "TOKEN is the output of 'holdfast lock', or - to read it from standard input.\n"
        "\n"
        "Exit codes:\n"
        "  64   invalid command line or token\n"
        "  69   the store cannot be reached, is not in this build, or refuses\n"
        "  79   the lock had expired, or was broken or released; nothing was changed\n"
        "\n");
    help_store();
}

void help_renew(void)
{
    put("Usage: holdfast renew [options] TOKEN\n"
        "\n"
        "Extends the lease of the lock that TOKEN holds. It never shortens the lease.\n"
        "\n"
        "      --lease TIME  hold the lock for TIME from now (default: the lease given to 'holdfast lock')\n"
        "      --fence       print the fence\n"
        "      --stamp       print the stamp, for a guard; with --fence, after the fence\n");
    put_token_options();
}

void help_unlock(void)
{
    put("Usage: holdfast unlock [options] TOKEN\n"
        "\n"
        "Releases the lock that TOKEN holds.\n"
        "\n");
    put_token_options();
}

void help_ls(void)
{
    put("Usage: holdfast ls [options] [PATTERN]\n"
        "\n"
        "Lists the locks that are held or waited for, then the marks of 'holdfast once'.\n"
        "PATTERN is a shell pattern (* ? [a-z]) for their names.\n"
        "\n"
        "      --json        print JSON\n"
        "      --marks       list only the marks\n"
        "      --no-marks    list only the locks, and read no mark\n"
        "      --names       print only the names, one per line; those of marks only with --marks\n"
        "      --null        print only the names, NUL-terminated, for xargs -0\n"
        "      --store URL   where the locks are kept\n"
        "      --timeout TIME\n"
        "                    time limit for a reply from the store (default: 2s)\n"
        "      --help\n"
        "\n");
    help_store();
}

void help_show(void)
{
    put("Usage: holdfast show [options] NAME\n"
        "\n"
        "Shows each claim on the lock NAME: the holders, then the waiters in queue order, then its mark.\n"
        "For a periodic job it adds the last success. It also names processes that wait for each other in a cycle,\n"
        "and LEFTOVERS: the processes for which the lock is kept after its command has ended.\n"
        "\n"
        "      --follow      print a line whenever the holders change: held, free, or unknown if the store is silent\n"
        "      --json        print JSON; with --follow, one object per line\n"
        "      --store URL   where the lock is kept\n"
        "      --timeout TIME\n"
        "                    time limit for a reply from the store (default: 2s)\n"
        "      --help\n"
        "\n");
    help_store();
}

void help_break(void)
{
    put("Usage: holdfast break [options] NAME\n"
        "\n"
        "Takes the lock NAME away from all its holders. They notice at their next renewal.\n"
        "Until then they may run at the same time as the next holder.\n"
        "Work that is done stays done; see 'holdfast forget'.\n"
        "\n"
        "      --claim ID    remove only this claim, held or waiting (see 'holdfast show')\n"
        "      --polite      only ask the holder to release the lock (zookeeper: only)\n"
        "      --yes         do not prompt (default: show the claims, prompt, and remove only those)\n"
        "      --store URL   where the lock is kept\n"
        "      --timeout TIME\n"
        "                    time limit for a reply from the store (default: 2s)\n"
        "      --help\n"
        "\n");
    help_store();
}

void help_forget(void)
{
    put("Usage: holdfast forget [options] NAME\n"
        "\n"
        "Removes the mark of NAME, so that work which is done or given up runs again.\n"
        "For a periodic job, that is the mark of the period of its last run.\n"
        "While the work is running, the mark stays, and the exit code is 75.\n"
        "\n"
        "      --store URL   where the mark is kept\n"
        "      --timeout TIME\n"
        "                    time limit for a reply from the store (default: 2s)\n"
        "      --help\n"
        "\n");
    help_store();
}

void help_doctor(void)
{
    put("Usage: holdfast doctor [options]\n"
        "\n"
        "Checks the store and explains how each finding affects locks. Changes none of your locks.\n"
        "\n"
        "      --deadlocks   also list all locks, and note processes that wait for each other in a cycle\n"
        "      --guards URL  instead of the store, check the database that has your data: the guards' schema, rights,\n"
        "                    protected tables, marks, pruning and take-over. Commits nothing. The timeout is 30s\n"
        "      --production  also fail for what is unfit for production, such as a local store, one that can lose\n"
        "                    writes, or a backlog of old rows. Takes a trial lock. With --guards, check both the\n"
        "                    store and the database, and try that lock at the guard\n"
        "      --no-store    with --production and --guards: the application uses no store\n"
        "      --accept TOPICS\n"
        "                    do not fail for the findings with these topics, which commas separate\n"
        "      --json        print JSON\n"
        "      --store URL   the store\n"
        "      --timeout TIME\n"
        "                    time limit for a reply from the store (default: 2s)\n"
        "      --help\n"
        "\n"
        "Exit codes:\n"
        "  0    no finding is a danger; a note may still name a risk, such as a crash\n"
        "  64   invalid command line\n"
        "  69   the store cannot be reached, is not in this build, or refuses\n"
        "  71   out of memory or descriptors\n"
        "  78   a finding endangers locks, or guarded work\n"
        "\n");
    help_store();
}

void help_probe(void)
{
    put("Usage: holdfast probe [--leader] FILE [[--] COMMAND [argument...]]\n"
        "\n"
        "Checks the 'holdfast run --probe-file FILE' on this machine, as a readiness probe. It needs no shell and no\n"
        "store. A run that waits is healthy. If it is running its command, COMMAND decides, if there is one.\n"
        "\n"
        "      --leader      fail unless the run holds the lock\n"
        "      --help\n"
        "\n"
        "Exit codes:\n"
        "  0    it is waiting or running\n"
        "  64   invalid command line\n"
        "  69   it has not started, has ended, or gets no answer from its store\n"
        "  75   with --leader: it is waiting\n"
        "  otherwise that of COMMAND\n");
}

void help_top(void)
{
    put("Usage: holdfast top [options] [FILTER]\n"
        "\n"
        "Shows the locks live, the oldest first. FILTER is a part of their names, or a shell pattern.\n"
        "\n"
        "      --once            print the table once; the default without a terminal\n"
        "      --sort KEY        age (default), waiters, left, name or holder\n"
        "      --reverse         reverse the order\n"
        "      --interval TIME   pause between lists (default and minimum: 1s); a long list lengthens it\n"
        "      --marks           also show the marks of 'holdfast once'\n"
        "      --store URL       the store\n"
        "      --timeout TIME    time limit for a list or another reply from the store (default: 5s)\n"
        "      --help\n"
        "\n"
        "Keys: Up and Down select, Enter shows a queue, Esc goes back, / filters, s sorts, r reverses,\n"
        "b breaks after a question, q quits.\n"
        "\n");
    help_store();
}

void help_metrics(void)
{
    put("Usage: holdfast metrics [options]\n"
        "\n"
        "Prints holders and waiters by name prefix, the findings of doctor and the round-trip time, for Prometheus.\n"
        "If the store is down, it prints holdfast_store_up 0 and exits with 69.\n"
        "\n"
        "      --output FILE     replace FILE atomically, for the node exporter's textfile collector\n"
        "      --top N           report the N busiest prefixes, and sum the rest (default: 20)\n"
        "      --depth N         a prefix is the first N parts of a name (default: 1)\n"
        "      --separators TEXT the characters between the parts (default: /:)\n"
        "      --label TEXT      value of the label 'store' (default: the URL without its password)\n"
        "      --marks           also count the marks of 'holdfast once'\n"
        "      --schedule FILE   report whether each job of FILE is late; 'holdfast jobs --help' describes the file\n"
        "      --no-jobs         leave out periodic jobs, which saves one list of marks\n"
        "      --store URL       the store\n"
        "      --timeout TIME    time limit for a list or another reply from the store (default: 5s)\n"
        "      --help\n"
        "\n");
    help_store();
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
        "  service    many threads lock a new name for each order, while 100 other locks are held;\n"
        "             counts failed calls and lost locks\n"
        "  hot        many threads of two processes work for 1 ms under one name; shows their waits,\n"
        "             and their rate against one thread alone\n"
        "  zipf       the same with 100 names, the nth of which has 1/n of the first one's demand\n"
        "The last three run only if they are named. service uses up to 100,000 names, and the store may\n"
        "keep their fences for a day.\n"
        "\n"
        "      --seconds N    total duration, divided among the scenarios (default: 15)\n"
        "      --threads N    1 to 900 threads for service (default: 64), or to 9,000 for hot and zipf (200)\n"
        "      --json         print JSON\n"
        "      --store URL    the store\n"
        "      --timeout N    time limit for a reply from the store (default: 2s)\n"
        "  -h, --help\n"
        "\n");
    help_store();
}

void help_schema(void)
{
    put("Usage: holdfast schema mysql|postgresql|sqlite\n"
        "       holdfast schema --guards mysql|postgresql|sqlite|redis\n"
        "       holdfast schema --protect TABLE [options] mysql\n"
        "\n"
        "Prints the SQL that creates a store's tables, so that an administrator can create them in advance.\n"
        "With create=no in the store URL, Holdfast does not create tables itself.\n"
        "\n"
        "With --guards, prints the SQL that creates the guards in your own database, or the guard's script for Redis.\n"
        "For mysql, --except NAMES leaves out the procedures that exist already. See holdfast-guards(7).\n"
        "\n"
        "  --take-over TIME    let a waiter also end a transaction lock's holder that is silent this long, such as "
        "30s\n"
        "  --replace           for mysql, also replace the procedures that a release has changed, unless --except\n"
        "                      names them. An upgrade needs that. On MySQL, but not on MariaDB, some calls fail\n"
        "                      meanwhile, and rights that were granted on such a procedure are lost\n"
        "  --uninstall         remove the guards and all marks instead, so that work which is done could run again\n"
        "\n"
        "With --protect, prints triggers that make a table of MySQL or MariaDB refuse writes outside a Holdfast\n"
        "transaction. On PostgreSQL, send SELECT holdfast_protect('TABLE') instead.\n"
        "\n"
        "  --lock EXPRESSION   the lock that a row needs, such as \"CONCAT('account:', ROW.id)\" (default: any)\n"
        "  --column NAME       check an update only if it changes this column; may be repeated\n"
        "  --operations LIST   the operations to check (default: insert,update,delete). An insert needs any lock or\n"
        "                      key; with locked_insert in its place, it needs the new row's own lock\n"
        "  --mode MODE         refuse (default); warn, in the table holdfast_warnings; or off\n"
        "\n"
        "With --no-delimiter, a script for mysql has no DELIMITER lines. That suits a tool which sends the whole\n"
        "script to the server, as Prisma does.\n");
}
