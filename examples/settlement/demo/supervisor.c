/* SPDX-License-Identifier: MIT */

/*
 * The supervisor creates the files of a run, starts workers and sweepers, and waits for them. Like an init system,
 * it replaces killed workers.
 *
 * It resumes a stopped worker at the worst moment: after its lease has expired and another worker has finished its
 * order.
 */
#include "demo/supervisor.h"

#include "demo/process.h"
#include "demo/progress.h"
#include "support/clock.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#define SWEEPERS 2
#define POLL_MS 20        /* polling interval */
#define STOP_MAX_MS 20000 /* a stopped worker is resumed after this time at the latest */
#define RUN_MAX_MS 600000 /* a run that takes longer has failed */

struct supervisor {
    const struct supervisor_options *options;
    struct requests                  requests;
    struct orders                   *orders;
    struct shared_state             *shared;
    struct processes                 workers, sweepers;
    struct progress                  progress;
    int64_t                          started_ms;
    bool                             broken;
};

static volatile sig_atomic_t interrupted;

static void supervisor_interrupt(int number)
{
    interrupted = number;
}

/* Signals only set a flag; the loop sees it within POLL_MS. */
static void supervisor_catch(void)
{
    struct sigaction action = {.sa_handler = supervisor_interrupt};
    sigaction(SIGINT, &action, NULL);
    sigaction(SIGTERM, &action, NULL);
    sigaction(SIGHUP, &action, NULL);
}

static void supervisor_create(struct supervisor *supervisor, const struct supervisor_options *options)
{
    char path[PATH_MAX];
    *supervisor = (struct supervisor){.options = options, .started_ms = clock_ms()};
    requests_read(&supervisor->requests, options->input);
    run_location(path, options->folder, "orders.db");
    supervisor->orders = orders_create(path, &supervisor->requests);
    run_location(path, options->folder, "ledger.db");
    ledger_close(ledger_create(path));
    run_path(path, options->folder, "shared");
    supervisor->shared = shared_create(path, (uint32_t)supervisor->requests.count);
    snprintf(supervisor->shared->once_prefix, sizeof supervisor->shared->once_prefix, "settle-%lld-%d",
             (long long)time(NULL), (int)getpid());
    faults_plan(supervisor->shared, supervisor->orders);
    progress_begin(&supervisor->progress, options->mode->title, (int64_t)supervisor->requests.count, options->quiet);
}

static void supervisor_start(struct supervisor *supervisor, struct processes *processes, const char *role)
{
    const char *const arguments[] = {role, supervisor->options->folder, supervisor->options->input,
                                     supervisor->options->mode->name, NULL};
    processes_start(processes, arguments);
}

/* Replaces a worker that was killed as planned. Any other abnormal exit fails the run. */
static void supervisor_ended(struct supervisor *supervisor, struct process *process)
{
    struct fault *fault = fault_of(supervisor->shared, process->pid);
    if (process->exit_code == 0)
        return;
    if (fault == NULL || fault->kind != FAULT_KILL) {
        supervisor->broken = true;
        return;
    }
    atomic_store(&fault->over, true);
    progress_note(&supervisor->progress, "a worker was killed during order %s", fault->order);
    supervisor_start(supervisor, &supervisor->workers, "worker");
}

/* Resumes a worker that a fault stopped, once it has been superseded. Ignores other stops, such as Ctrl-Z. */
static void supervisor_stopped(struct supervisor *supervisor, struct process *process)
{
    struct fault *fault = fault_of(supervisor->shared, process->pid);
    int64_t       stopped_ms = clock_ms() - process->stopped_ms;
    if (fault == NULL || fault->kind != FAULT_STOP || stopped_ms < LEASE_MS + 500)
        return;
    if (orders_status(supervisor->orders, fault->order) == ORDER_SETTLING && stopped_ms < STOP_MAX_MS)
        return;
    atomic_store(&fault->over, true);
    progress_note(&supervisor->progress, "the worker that was frozen during order %s resumes after %.1f s",
                  fault->order, (double)stopped_ms / 1000);
    process_continue(process);
}

static void supervisor_poll(struct supervisor *supervisor, struct processes *processes)
{
    struct process *process;
    while ((process = processes_reap(processes)) != NULL)
        supervisor_ended(supervisor, process);
    for (int i = 0; i < processes->count; i++)
        if (processes->list[i].state == PROCESS_STOPPED)
            supervisor_stopped(supervisor, &processes->list[i]);
}

/* Waits until all these processes have exited. Returns false on a signal, a failure or a timeout. */
static bool supervisor_wait(struct supervisor *supervisor, struct processes *processes)
{
    while (processes_alive(processes) > 0) {
        supervisor_poll(supervisor, &supervisor->workers);
        supervisor_poll(supervisor, &supervisor->sweepers);
        progress_show(&supervisor->progress, atomic_load(&supervisor->shared->answered));
        supervisor->broken |= clock_ms() - supervisor->started_ms > RUN_MAX_MS;
        if (interrupted || supervisor->broken)
            return false;
        clock_sleep_us(POLL_MS * 1000);
    }
    return true;
}

static void supervisor_work(struct supervisor *supervisor)
{
    for (int i = 0; i < supervisor->options->workers; i++)
        supervisor_start(supervisor, &supervisor->workers, "worker");
    for (int i = 0; i < SWEEPERS; i++)
        supervisor_start(supervisor, &supervisor->sweepers, "sweep");
    if (supervisor_wait(supervisor, &supervisor->workers)) {
        atomic_store(&supervisor->shared->closing, 1);
        supervisor_wait(supervisor, &supervisor->sweepers);
    }
    processes_end(&supervisor->workers);
    processes_end(&supervisor->sweepers);
    progress_end(&supervisor->progress, atomic_load(&supervisor->shared->answered));
}

static void tally_databases(struct tally *tally, const struct supervisor *supervisor)
{
    char path[PATH_MAX];
    run_location(path, supervisor->options->folder, "ledger.db");
    struct ledger *ledger = ledger_open(path, 0);
    tally->charged = ledger_count_charged(ledger);
    tally->declined_orders = ledger_count_declined(ledger);
    tally->ledger_refusals = ledger_count_refused(ledger);
    tally->double_charges = ledger_count_double(ledger);
    tally->double_cents = ledger_cents_double(ledger);
    tally->disagreeing = ledger_count_disagreeing(ledger, supervisor->orders);
    ledger_close(ledger);

    tally->orders = orders_count(supervisor->orders);
    tally->orders_refusals = orders_count_refused(supervisor->orders);
    tally->unsettled =
        orders_count_status(supervisor->orders, ORDER_OPEN) + orders_count_status(supervisor->orders, ORDER_SETTLING);
}

static void tally_shared(struct tally *tally, const struct shared_state *shared)
{
    tally->requests = shared->requests;
    tally->settled = shared_count(shared, REPLY_SETTLED);
    tally->declined = shared_count(shared, REPLY_DECLINED);
    tally->processing = shared_count(shared, REPLY_PROCESSING);
    tally->already = shared_count(shared, REPLY_ALREADY);
    tally->was_settled = shared_count(shared, REPLY_WAS_SETTLED);
    tally->was_declined = shared_count(shared, REPLY_WAS_DECLINED);
    tally->given_up = shared_count(shared, REPLY_GIVEN_UP);
    tally->unanswered = shared_count(shared, REPLY_NONE);
    tally->swept = atomic_load(&shared->swept);
    tally->lost = atomic_load(&shared->lost);
    tally->killed = faults_count(shared, FAULT_KILL);
    tally->stopped = faults_count(shared, FAULT_STOP);
    tally->slow = faults_count(shared, FAULT_SLOW);
    tally->missing = faults_missing(shared);
}

bool supervisor_run(const struct supervisor_options *options, struct tally *tally)
{
    struct supervisor supervisor;
    supervisor_catch();
    supervisor_create(&supervisor, options);
    if (!interrupted)
        supervisor_work(&supervisor);

    *tally = (struct tally){
        .took_ms = clock_ms() - supervisor.started_ms, .mode = options->mode, .broken = supervisor.broken};
    tally_databases(tally, &supervisor);
    tally_shared(tally, supervisor.shared);
    orders_close(supervisor.orders);
    shared_close(supervisor.shared);
    requests_free(&supervisor.requests);
    return !interrupted;
}
