/* SPDX-License-Identifier: MIT */
/*
 * What the record layer needs of a server: one record per name, which it replaces only if it is unchanged.
 *
 * The calls block until their deadline at the latest, and any number of threads may make them at once. A record that a
 * call fills is empty before, and the caller finishes it even after a failure.
 *
 * A record is created empty, and its first ticket comes from its version. So it may be deleted whenever it is idle. A
 * server whose versions do not rise would need another rule.
 */
#ifndef HF_RECORD_BACKEND_H
#define HF_RECORD_BACKEND_H

#include <stdatomic.h>

#include "stores/kubernetes/record/record.h"

/* The server has another version. A copy of this very write may have made it. */
#define HF__RECORD_CHANGED HF_BUSY

/* The same, and the backend knows that it has sent such a copy. */
#define HF__RECORD_REPEATED HF_LOST

typedef struct hf__record_deadline {
    int64_t at_us;

    /* Only a renewal has these (contract 26). Its call goes on until *until_us, which another thread may move back as
     * far as at_us. It tries another connection after each resend_ms of silence. */
    const atomic_llong *until_us;
    int64_t             resend_ms;
} hf__record_deadline;

/* Takes the records of a listing. `each` may change a record, but does not finish it. It may move the deadline, and
 * returns false to end the listing. */
typedef struct hf__record_reader {
    bool (*each)(struct hf__record_reader *reader, hf__record *record);
    int64_t deadline_us;
    bool    skips_unreadable; /* otherwise such a record ends the listing with HF_EREFUSED */
} hf__record_reader;

typedef struct hf__record_backend {
    /* Reads the newest version. If the server has none, only the name and the time are filled. */
    int (*get)(hf_store *store, const char *name, hf__record *record, hf__record_deadline deadline, hf_error *err);

    /*
     * Replaces the version that `record` was made from, or creates the record if it has no envelope. Fills `stored`
     * as get() would. Returns HF_OK, HF__RECORD_CHANGED, HF__RECORD_REPEATED or a failure. After a failure the write
     * may still happen, but never over another version or after a deletion.
     */
    int (*put)(hf_store *store, const hf__record *record, const hf__moment *at, hf__record *stored,
               hf__record_deadline deadline, hf_error *err);

    /* Passes every record to the reader, in any order. */
    int (*list)(hf_store *store, hf__record_reader *reader, hf_error *err);

    /* A stream of the versions of a name (NULL: of all names), beginning with the present ones. watch_open() returns
     * NULL on failure. watch_next() returns HF_OK by until_us, and may leave the record empty. Other results end the
     * stream. */
    void *(*watch_open)(hf_store *store, const char *name);
    int (*watch_next)(void *watch, hf__record *record, int64_t until_us);
    void (*watch_close)(void *watch);

    int (*check)(hf_store *store, hf_request *request);
} hf__record_backend;

#endif
