/* SPDX-License-Identifier: MIT */
/*
 * The names that this client has used lately. Their last versions save the read before a write, and carry the timers
 * of the clock rule. Forgetting a name costs only a read and some time.
 */
#ifndef HF_RECORD_NAMES_H
#define HF_RECORD_NAMES_H

#include "stores/kubernetes/record/state.h"

/* Returns NULL if the name is unknown. Only this function is called with the store's mutex held. */
hf__known_name *hf__known_name_find(const hf__record_store *store, const char *text, size_t len);

/* Finds or adds the name, which stays until hf__known_name_leave(). Returns NULL if memory has run out. */
hf__known_name *hf__known_name_enter(hf__record_store *store, const char *text, size_t len);
void            hf__known_name_leave(hf__record_store *store, hf__known_name *name);

/* Copies the last version seen. Returns false if there is none. */
bool hf__known_name_recall(hf__record_store *store, hf__known_name *name, hf__record *record);

/* Starts the timers of a version that has just arrived, and keeps a copy. */
void hf__known_name_remember(hf__record_store *store, hf__known_name *name, hf__record *record);

/* Reads the newest version from the server, and remembers it. */
[[nodiscard]] int hf__known_name_read(hf__record_store *store, hf__known_name *name, hf__record *record,
                                      hf__record_deadline deadline, hf_error *err);

/* hf__erased_restore() with what was erased of this name. */
int hf__known_name_restore(hf__record_store *store, hf__known_name *name, const hf_id *waiter, hf__record *record,
                           const hf__moment *at);

/* Starts the timers of a listed record, without adding its name. */
void hf__known_names_start_timers(hf__record_store *store, hf__record *record);

void hf__known_names_free(hf__record_store *store);

#endif
