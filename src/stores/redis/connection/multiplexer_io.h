/* SPDX-License-Identifier: MIT */
/* The I/O of a multiplexer: connecting, sending, receiving, and waking the threads whose commands are complete. */
#ifndef HF_REDIS_MULTIPLEXER_IO_H
#define HF_REDIS_MULTIPLEXER_IO_H

#include "stores/redis/connection/multiplexer_state.h"

/* Call these functions with the mutex held. They may release it temporarily. */

/* One step of the leader: connects, or sends, receives and completes commands. It waits until until_us (0: not at
 * all), but for 100 ms at most. It receives only if `readable` is true. */
void hf__multiplexer_step(hf__multiplexer *mux, int64_t until_us, bool readable);

/* Sends unsent commands, unless another thread is the sender. */
void hf__multiplexer_flush(hf__multiplexer *mux);

void hf__multiplexer_expire(hf__multiplexer *mux);

void hf__multiplexer_remove_follower(hf__multiplexer *mux, hf__follower *follower);

/* If there is no leader, wakes the next follower or else the event loop. */
void hf__multiplexer_pass_lead(hf__multiplexer *mux);

/* Gives up an OPEN connection as BROKEN or SILENT. In any other state it does nothing, so the first cause stays. */
void hf__multiplexer_give_up(hf__multiplexer *mux, enum hf__mux_state state, const hf_error *cause);

/* Gives up any connection as MOVED or CALLED_OFF. */
void hf__multiplexer_leave_server(hf__multiplexer *mux, const hf_error *cause);

void    hf__multiplexer_fail_commands(hf__multiplexer *mux, hf__command *list, const hf_error *cause);
void    hf__multiplexer_send_releases_on_previous(hf__multiplexer *mux, hf__command *const *commands, size_t count);
void    hf__multiplexer_on_connected(hf__multiplexer *mux);
int64_t hf__multiplexer_answer_due_us(const hf__multiplexer *mux);
void    hf__multiplexer_check_idle(hf__multiplexer *mux);

/* The event loop's step for the previous connection. It takes the mutex itself. */
int64_t hf__multiplexer_late_step(void *arg, struct pollfd *poll);

#endif
