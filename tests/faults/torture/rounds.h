/* SPDX-License-Identifier: MIT */
/* One round of a worker thread: it picks a random name and locks it in a mode that suits its kind. */
#ifndef HF_TORTURE_ROUNDS_H
#define HF_TORTURE_ROUNDS_H

#include "grant.h"

/* Creates the handles of all names that the store supports. Returns a status. */
int  handles_make_all(worker *w);
void handles_free(worker *w);

void round_any(worker *w);

#endif
