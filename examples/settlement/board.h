/* SPDX-License-Identifier: MIT */
#ifndef SETTLEMENT_BOARD_H
#define SETTLEMENT_BOARD_H

/*
 * State that all processes of a run share. It simulates the queue of requests and replies, and holds the fault plan.
 * Neither locks nor payments depend on it.
 */
#include "settle.h"

#include <stdatomic.h>
#include <sys/types.h>

enum fault_kind { FAULT_KILL, FAULT_STOP, FAULT_SLOW };

struct fault {
    enum fault_kind kind;
    enum point      point;
    char            order[24];
    atomic_int      pid;  /* the affected worker; 0: not triggered yet */
    atomic_bool     over; /* the fault has ended */
};

#define FAULTS 5

struct board {
    uint32_t              requests;
    _Atomic int           closing; /* all workers are done, so the sweepers finish and exit */
    atomic_uint           next;    /* index of the next unassigned request */
    atomic_uint           answered;
    atomic_uint           swept; /* orders that a sweep finished */
    atomic_uint           lost;  /* locks lost during a settlement */
    struct fault          faults[FAULTS];
    _Atomic unsigned char answers[]; /* enum reply, one per request */
};

struct board *board_create(const char *path, uint32_t requests);
struct board *board_open(const char *path);
void          board_close(struct board *board);

/* Assigns the next request to the caller. Returns its index, or -1 if none is left. */
int64_t board_take(struct board *board);
void    board_answer(struct board *board, int64_t index, enum answer answer);
int64_t board_count(const struct board *board, enum answer answer);

#endif
