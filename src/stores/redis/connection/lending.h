/* SPDX-License-Identifier: MIT */
/*
 * A multiplexer lends its input to the program's own event loop while one command awaits its reply. That reply then
 * wakes only the program's thread, which reads it in hf_dispatch(). The store's event loop takes the input back when a
 * second command comes, when the connection fails, and when the program has not read for 10 ms. After a second command,
 * it keeps the input until there has been no crowd for 10 ms.
 *
 * These functions are called with the multiplexer's mutex held.
 */
#ifndef HF_REDIS_LENDING_H
#define HF_REDIS_LENDING_H

#include "stores/redis/connection/multiplexer_state.h"

/* Call it after a command was queued and flushed. Returns whether the program will read the reply. */
bool hf__lending_begin(hf__multiplexer *mux);

/* Ends the lending if the store's event loop must have the input back. */
void hf__lending_review(hf__multiplexer *mux);

/* Call it also before the connection is closed. */
void hf__lending_end(hf__multiplexer *mux);

#endif
