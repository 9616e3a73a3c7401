/* SPDX-License-Identifier: MIT */
/*
 * The guardian process. It polls the socket from `run`, SIGCHLD and a timer. The timer uses CLOCK_BOOTTIME, so it
 * fires right after a suspend that outlasted the deadline. Use only async-signal-safe functions: see guardian.h.
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/exit.h"
#include "run/guardian/command.h"
#include "run/guardian/guardian.h"
#include "run/process/job.h"

#define NEVER_US INT64_MAX
#define RETRY_US 10000 /* interval of SIGKILL while processes remain */

enum state {
    IDLE,    /* `run` waits for the lock */
    RUNNING, /* the command runs, or processes that it has left */
    FROZEN,  /* LOSS_STOP has stopped the command for inspection */
    ENDING,  /* the command is terminating; SIGKILL follows at kill_at_us */
    DONE     /* the command has exited and `run` was notified */
};

struct guard {
    const struct guardian_plan *plan;
    struct guardian_page       *page;
    int                         socket, signals, timer;
    enum state                  state;
    struct job                  job;
    int                         status;        /* wait status of the command */
    bool                        orphan;        /* `run` has died */
    bool                        exit_reported; /* GUARDIAN_EXITED has been sent */
    bool    stop_reported; /* GUARDIAN_STOPPED has been sent since the exit, and no SIGCONT has followed */
    int64_t grace_end_us;
};

static bool report(struct guard *guard, enum guardian_message_type type, int value)
{
    struct guardian_message message = {type, value};

    return !guard->orphan && send(guard->socket, &message, sizeof(message), MSG_NOSIGNAL | MSG_DONTWAIT) > 0;
}

static void done(struct guard *guard)
{
    lifeline_tie(&guard->page->lifeline, 0);
    if (guard->orphan)
        _exit(0);
    guard->state = DONE;
    atomic_store(&guard->page->group, 0);
    /* This message must arrive. Wait for buffer space, because `run` may be stopped and the socket full. */
    struct pollfd writable = {guard->socket, POLLOUT, 0};
    poll(&writable, 1, -1);
    report(guard, GUARDIAN_ENDED, guard->plan->forking && guard->status == 0 ? guard->job.last_status : guard->status);
}

/* Returns the latest time for SIGKILL. */
static int64_t last_us(const struct guard *guard)
{
    return atomic_load(&guard->page->deadline_us) - guard->plan->margin_us;
}

/* A renewal during the grace period moves the deadline, so the command may still get all of that period. */
static int64_t kill_at_us(const struct guard *guard)
{
    int64_t last = last_us(guard);

    return guard->grace_end_us < last ? guard->grace_end_us : last;
}

static void terminate_by(struct guard *guard, int64_t grace_end_us)
{
    guard->state = ENDING;
    guard->grace_end_us = grace_end_us;
    if (clock_now_us() >= kill_at_us(guard))
        return; /* SIGKILL also reaches stopped processes, and they must not run again before it */
    job_signal(&guard->job, SIGTERM);
    job_terminate_adopted(&guard->job);
    /* A stopped process cannot handle SIGTERM. */
    job_signal(&guard->job, SIGCONT);
}

/* Terminates the command with as much grace as the deadline allows. After the deadline there is no grace: the
 * machine may have been suspended, and the next holder may already be running. */
static void terminate_with_grace(struct guard *guard)
{
    terminate_by(guard, clock_now_us() + (guard->plan->policy == LOSS_KILL ? 0 : guard->plan->grace_us));
}

/* With LOSS_IGNORE, only a hook that has not run yet depends on the deadline. */
static bool ignores_loss(const struct guard *guard)
{
    return guard->plan->policy == LOSS_IGNORE && (guard->plan->hook.pid <= 0 || atomic_load(&guard->page->lost));
}

/* Returns whether the command has exited, and `run` has not let its descendants go. */
static bool is_draining(const struct guard *guard)
{
    return guard->state == RUNNING && guard->job.leader_reaped;
}

/* What a command leaves behind on purpose must survive, even if `run` is stopped or killed before it can say so. */
static void spare_what_was_left(struct guard *guard)
{
    if (is_draining(guard) && WIFEXITED(guard->status) && !guard->plan->forking && !atomic_load(&guard->page->drains) &&
        !atomic_load(&guard->page->forced))
        done(guard);
}

/* Applies the loss policy: the lock is lost, or its deadline is near. */
static void handle_loss(struct guard *guard)
{
    spare_what_was_left(guard);
    if (ignores_loss(guard) || guard->state != RUNNING)
        return;
    atomic_store(&guard->page->lost, true);
    hook_send(&guard->plan->hook, HOOK_LOST);
    if (guard->plan->policy == LOSS_IGNORE)
        return;
    if (guard->plan->policy == LOSS_STOP) {
        job_signal_all(&guard->job, SIGSTOP);
        guard->state = FROZEN;
        report(guard, GUARDIAN_FROZEN, 0);
        return;
    }
    terminate_with_grace(guard);
}

static void start(struct guard *guard)
{
    int   null = open("/dev/null", O_RDWR | O_CLOEXEC);
    pid_t self = getpid();

    guard->job.group = _Fork();
    if (guard->job.group == 0)
        command_exec(guard->plan, guard->page, self);
    if (guard->job.group < 0) {
        atomic_store(&guard->page->start_errno, errno);
        guard->status = CODE_CANNOT_RUN << 8;
        done(guard);
        return;
    }
    setpgid(guard->job.group, guard->job.group);
    guard->state = RUNNING;
    report(guard, GUARDIAN_STARTED, guard->job.group);
    /* Give up the standard descriptors, so that a reader sees end of file when the command closes them. */
    for (int fd = 0; null >= 0 && fd <= 2; fd++)
        dup2(null, fd);
    close(null);
    if (guard->plan->output > 0)
        close(guard->plan->output);
}

static void forward_signal(struct guard *guard, int number)
{
    if (guard->state != RUNNING && guard->state != FROZEN && guard->state != ENDING)
        return;
    if (number == SIGCONT)
        guard->stop_reported = false;
    /* A stopped command cannot handle the signal, and must not be continued without the lock. */
    if (guard->state == FROZEN && signals_is_termination(guard->plan->signals, number))
        terminate_by(guard, clock_now_us());
    else
        job_signal(&guard->job, number);
}

static void handle_run_death(struct guard *guard)
{
    guard->orphan = true;
    hook_send(&guard->plan->hook, HOOK_LOST);
    spare_what_was_left(guard);
    if (guard->state == IDLE || guard->state == DONE)
        _exit(0);
    if (guard->state == RUNNING)
        terminate_with_grace(guard);
    else if (guard->state == FROZEN)
        terminate_by(guard, clock_now_us());
}

static void serve(void *context, int request)
{
    struct guard *guard = context;

    if (request < GUARDIAN_START)
        forward_signal(guard, request);
    else if (request == GUARDIAN_START && guard->state == IDLE)
        start(guard);
    else if (request == GUARDIAN_LOST)
        handle_loss(guard);
    else if (request == GUARDIAN_LET_GO && is_draining(guard))
        done(guard);
}

/* The socket is emptied first, so that a request which comes too late for this call causes another. */
static void handle_requests(struct guard *guard)
{
    ssize_t length;

    while ((length = recv(guard->socket, &(int){0}, sizeof(int), MSG_DONTWAIT)) > 0)
        ;
    bool run_died = length == 0 || (errno != EAGAIN && errno != EINTR);
    requests_serve(&guard->page->requests, serve, guard);
    if (run_died)
        handle_run_death(guard);
}

static void reap_children(struct guard *guard)
{
    struct signalfd_siginfo info;
    int                     status;
    pid_t                   pid;

    while (read(guard->signals, &info, sizeof(info)) == sizeof(info))
        ;
    while ((pid = job_reap(&guard->job, &status)) > 0) {
        if (WIFSTOPPED(status)) {
            if (guard->state == RUNNING && !guard->stop_reported)
                report(guard, GUARDIAN_STOPPED, WSTOPSIG(status));
            guard->stop_reported = guard->job.leader_reaped;
            continue;
        }
        guard->status = status;
        if (atomic_load(&guard->page->forced))
            handle_loss(guard); /* `run` killed the command while this process was stalled: end its descendants too */
        if (guard->state == FROZEN)
            terminate_by(guard, clock_now_us());
    }
    if (guard->job.empty)
        atomic_store(&guard->page->group_is_empty, true);
    if (pid < 0 && guard->state != IDLE && guard->state != DONE)
        done(guard);
    else if (is_draining(guard) && !guard->exit_reported)
        guard->exit_reported = report(guard, GUARDIAN_EXITED, guard->status);
    else if (guard->state == ENDING && clock_now_us() < kill_at_us(guard))
        job_terminate_adopted(&guard->job);
}

/* A grace period shorter than the margin must not postpone SIGKILL. */
int64_t guardian_due_us(const struct guardian_plan *plan, const struct guardian_page *page)
{
    int64_t lead_us = atomic_load(&page->term_lead_us), end_us = atomic_load(&page->end_us);
    int64_t deadline_us = atomic_load(&page->deadline_us);
    int64_t due_us = deadline_us - (lead_us > plan->margin_us ? lead_us : plan->margin_us);

    if (plan->policy != LOSS_TERM && plan->policy != LOSS_IGNORE)
        return deadline_us - plan->margin_us;
    return end_us != 0 && end_us - plan->grace_us < due_us ? end_us - plan->grace_us : due_us;
}

static int64_t next_us(const struct guard *guard)
{
    int64_t now;

    switch (guard->state) {
    case RUNNING:
        if (ignores_loss(guard))
            return NEVER_US;
        return guardian_due_us(guard->plan, guard->page);
    case ENDING:
        now = clock_now_us();
        return kill_at_us(guard) > now ? kill_at_us(guard) : now + RETRY_US;
    default:
        return NEVER_US;
    }
}

static void check_deadline(struct guard *guard)
{
    if (guard->state == RUNNING && clock_now_us() >= next_us(guard))
        handle_loss(guard);
    if (guard->state == ENDING && clock_now_us() >= kill_at_us(guard))
        job_signal_all(&guard->job, SIGKILL);
}

static void set_timer(struct guard *guard)
{
    int64_t           at = next_us(guard);
    struct itimerspec when = {0};

    if (at <= 0)
        at = 1; /* 0 would disarm the timer */
    if (at != NEVER_US) {
        when.it_value.tv_sec = at / 1000000;
        when.it_value.tv_nsec = at % 1000000 * 1000;
    }
    timerfd_settime(guard->timer, TFD_TIMER_ABSTIME, &when, NULL);
}

static void prepare(struct guard *guard)
{
    sigset_t child;

    /* Adopt orphaned descendants, including those that left the group. */
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    sigemptyset(&child);
    sigaddset(&child, SIGCHLD);
    guard->signals = signalfd(-1, &child, SFD_CLOEXEC | SFD_NONBLOCK);
    guard->timer = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK);
    if (guard->signals < 0 || guard->timer < 0)
        _exit(CODE_SYSTEM);
}

void guardian_loop(const struct guardian_plan *plan, struct guardian_page *page, int socket)
{
    struct guard guard = {.plan = plan, .page = page, .socket = socket, .state = IDLE};

    prepare(&guard);
    for (;;) {
        short         events = is_draining(&guard) && !guard.exit_reported ? POLLIN | POLLOUT : POLLIN;
        struct pollfd fds[] = {
            {guard.orphan ? -1 : socket, events, 0}, {guard.signals, POLLIN, 0}, {guard.timer, POLLIN, 0}};
        set_timer(&guard);
        poll(fds, 3, -1);
        /* Check the clock first, because a pending request may predate the deadline. Dead children keep their pids
         * until they are reaped, so no signal reaches an unrelated process. */
        check_deadline(&guard);
        if (fds[0].revents != 0)
            handle_requests(&guard);
        reap_children(&guard);
        check_deadline(&guard);
    }
}
