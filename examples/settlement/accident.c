/* SPDX-License-Identifier: MIT */

/*
 * Fault injection. A signal from outside would usually arrive at a harmless instruction, so each worker signals
 * itself at a critical point. SIGKILL and SIGSTOP cannot be caught: the whole process, including its renewal thread,
 * behaves as if the machine had crashed or frozen.
 *
 * Workers are killed on orders with a single request, so that only the sweep can finish them. The other faults use
 * orders with five requests, so that duplicates wait for them. If the input has no such order, any other is used.
 */
#include "accident.h"

#include "clock.h"

#include <signal.h>
#include <string.h>
#include <unistd.h>

#define SLOW_MS 5000 /* longer than the lease, so the watchdog has to renew it */

static const struct {
    enum accident_kind kind;
    enum point         point;
    int                copies;     /* number of requests for the order */
    int                thousandth; /* position in the input */
} plan[ACCIDENTS] = {
    {ACCIDENT_STOP, POINT_CHARGE, 5, 200}, /* freezes after checking its lease: the late charge must be refused */
    {ACCIDENT_KILL, POINT_FINISH, 1, 100}, /* charged, not committed */
    {ACCIDENT_KILL, POINT_CHARGE, 1, 300}, /* marked settling, not charged */
    {ACCIDENT_STOP, POINT_FINISH, 5, 400}, /* charged, not committed, then wakes up late */
    {ACCIDENT_SLOW, POINT_CHARGE, 5, 500}, /* the gateway is slow: duplicates get "processing" */
};

static bool accident_is_planned(const struct board *board, const char *order)
{
    for (int i = 0; i < ACCIDENTS; i++)
        if (strcmp(board->accidents[i].order, order) == 0)
            return true;
    return false;
}

/* Assigns the first order at or after `line` that has this many requests and no fault yet. */
static void accident_place(struct board *board, struct accident *accident, struct orders *orders, int64_t line,
                           int copies)
{
    char order[sizeof accident->order];
    for (; orders_find(orders, &line, copies, LEDGER_MOST_CENTS, order); line++)
        if (!accident_is_planned(board, order)) {
            strcpy(accident->order, order);
            return;
        }
}

/* Each fault needs its own order, so a short input gets only the first faults of the plan. */
void accidents_plan(struct board *board, struct orders *orders)
{
    for (int i = 0; i < ACCIDENTS; i++) {
        struct accident *accident = &board->accidents[i];
        accident->kind = plan[i].kind;
        accident->point = plan[i].point;
        accident_place(board, accident, orders, (int64_t)board->requests * plan[i].thousandth / 1000, plan[i].copies);
        if (*accident->order == '\0')
            accident_place(board, accident, orders, 0, 0);
    }
}

static void accident_happen(struct accident *accident)
{
    switch (accident->kind) {
    case ACCIDENT_KILL:
        kill(getpid(), SIGKILL);
        break;
    case ACCIDENT_STOP:
        kill(getpid(), SIGSTOP);
        break;
    case ACCIDENT_SLOW:
        clock_sleep_us(SLOW_MS * 1000);
        atomic_store(&accident->over, true);
        break;
    }
}

void accidents_happen(struct board *board, enum point point, const char *order)
{
    for (int i = 0; i < ACCIDENTS; i++) {
        struct accident *accident = &board->accidents[i];
        int              nobody = 0;
        if (accident->point == point && strcmp(accident->order, order) == 0 &&
            atomic_compare_exchange_strong(&accident->pid, &nobody, getpid()))
            accident_happen(accident);
    }
}

struct accident *accident_of(struct board *board, pid_t pid)
{
    for (int i = 0; i < ACCIDENTS; i++) {
        struct accident *accident = &board->accidents[i];
        if (atomic_load(&accident->pid) == pid && !atomic_load(&accident->over))
            return accident;
    }
    return NULL;
}

int accidents_missing(const struct board *board)
{
    int count = 0;
    for (int i = 0; i < ACCIDENTS; i++)
        count += *board->accidents[i].order != '\0' && atomic_load(&board->accidents[i].pid) == 0;
    return count;
}

int accidents_count(const struct board *board, enum accident_kind kind)
{
    int count = 0;
    for (int i = 0; i < ACCIDENTS; i++)
        count += board->accidents[i].kind == kind && atomic_load(&board->accidents[i].pid) != 0;
    return count;
}
