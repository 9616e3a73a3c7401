/* SPDX-License-Identifier: MIT */
/*
 * A gate makes fork() wait while a thread is in code that a child must not inherit half done, such as a library that
 * holds locks of its own. A thread passes one gate at a time, since fork() closes all of them, in no fixed order.
 */
#ifndef HF_BASE_FORK_GATE_H
#define HF_BASE_FORK_GATE_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* A gate is a static variable. Its initializer sets the mutex, and the next two fields if threads enter it. */
typedef struct hf__fork_gate {
    pthread_mutex_t mutex;             /* no thread enters while fork() holds it */
    int64_t         wait_ms;           /* how long fork() waits for the threads that have entered */
    bool            counts_from_entry; /* that time begins with the latest entry, and not with the fork */

    int64_t               entered_us; /* the latest entry; under the mutex */
    atomic_int            inside;
    atomic_bool           is_installed;
    struct hf__fork_gate *next;
} hf__fork_gate;

/* Makes the gate known to fork(). Its first use does that too. */
void hf__fork_gate_install(hf__fork_gate *gate);

/* For any number of threads at once. */
void hf__fork_gate_enter(hf__fork_gate *gate);
void hf__fork_gate_leave(hf__fork_gate *gate);

/* For one thread at a time. fork() waits for it without a limit, so it must not wait for the network. */
void hf__fork_gate_lock(hf__fork_gate *gate);
void hf__fork_gate_unlock(hf__fork_gate *gate);

#endif
