/* SPDX-License-Identifier: MIT */
/*
 * A `run -s` inside a `run -s` of the same name cannot queue behind a writer, since that writer waits for the outer
 * run. So the outer run lends it its grant. A *loan* is a connection to a socket of the outer run:
 *
 *   - The lender keeps its lock until each borrower has hung up.
 *   - A borrower is a descendant of the lender's guardian, which ends it before the lender's deadline.
 *   - If the lender hangs up, the borrower has lost the lock.
 */
#ifndef CLI_LOAN_H
#define CLI_LOAN_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

struct lender {
    int    listener; /* -1: this run lends nothing */
    int    events;   /* readable if lender_serve() has work; or -1 */
    int   *loans;
    size_t count;
};

#define LENDER_INIT {.listener = -1, .events = -1}

/* After a failure this run lends nothing. */
void lender_open(struct lender *lender);

/* Lends the grant to the descendants of `guardian` that ask for it, and forgets the loans that have ended. */
void lender_serve(struct lender *lender, pid_t guardian);

/* Ends all loans. May be repeated. */
void lender_close(struct lender *lender);

/* Returns a socket for loan_take(), or -1. Create it before the guardian, so that the loan outlasts a killed `run`. */
int loan_socket(void);

/* Returns whether that run has lent its grant. The socket then becomes readable at a loss. */
[[nodiscard]] bool loan_take(int socket, pid_t lender);
bool               loan_is_lost(int socket);

#endif
