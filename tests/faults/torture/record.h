/* SPDX-License-Identifier: MIT */
/*
 * The log of a run: one file of fixed-size records that all processes append to. Each record is a single write()
 * with O_APPEND, so records never interleave and survive the death of their process.
 *
 * Times are microseconds of CLOCK_BOOTTIME, which all processes share. Each writer reads the clock so that a grant
 * looks shorter than it was: for an entry after the acquire, for a deadline before hf_left(), for an exit before the
 * release, and for a death before the signal. An overlap in the log is therefore a real one.
 */
#ifndef HF_TORTURE_RECORD_H
#define HF_TORTURE_RECORD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum record_type {
    RECORD_ENTER = 1,    /* a grant: asked_us, at_us, deadline_us, fence, left_ms, lease_ms */
    RECORD_EXTENDED = 2, /* the holder saw a later deadline: at_us, deadline_us */
    RECORD_EXIT = 3,     /* the holder is about to release: at_us */
    RECORD_LOST = 4,     /* hf_left() or hf_release() reported the loss: at_us */
    RECORD_UPDATE = 5,   /* a guarded update: value is 1 if accepted, 0 if rejected */
    RECORD_BUSY = 6,     /* an acquire that ended busy or cancelled */
    RECORD_FAILED = 7,   /* an acquire or release that failed: value is the status */
    RECORD_STOP = 8,     /* the coordinator is about to stop pid */
    RECORD_CONT = 9,     /* the coordinator has continued pid */
    RECORD_DEATH = 10,   /* the coordinator is about to kill pid */
    /* Independent server number `name` is about to lose its grants. `value` is a mask (1 << name) of the names whose
     * grants a majority of the other servers also has. */
    RECORD_DATA_LOSS = 11,
    RECORD_NOTIFIED = 12,  /* the callback reported the loss: at_us */
    RECORD_SLOW_CALL = 13, /* a call ran from at_us to deadline_us, and exceeded its limit of left_ms */
    RECORD_SUSPEND = 14,   /* the guarantee is suspended from at_us, for the grants of pid (0: for all) */
    RECORD_RESUME = 15,    /* the guarantee applies again from at_us */
    RECORD_LAG = 16,       /* the machine stalled from at_us to deadline_us, as seen by a sleeping process */
    RECORD_CLOCK = 17,     /* the wall clock was set forward between at_us and deadline_us */
};

/* How a grant excludes others of its name. */
enum record_mode { RECORD_EXCLUSIVE = 1, RECORD_SHARED = 2, RECORD_COUNTED = 3 };

/* Flags in the value of RECORD_ENTER. */
enum {
    RECORD_RENEWED = 1 /* by the watchdog */,
    RECORD_CONTINUES = 2 /* the same claim in another mode: no new fence */,
    RECORD_FENCELESS = 4 /* the store gives no fences */,
    RECORD_WHOLE_LEASE = 8 /* no fault of this run may shorten the lease */,
    RECORD_ONLY_STALLS = 16 /* the log shows all that may delay a renewal */
};

typedef struct record {
    int32_t  type;
    int32_t  pid;
    uint64_t grant; /* a unique number; 0: the record is not about a grant */
    uint64_t owner; /* grants of the same owner do not exclude each other */
    int32_t  name;  /* index of the name */
    int32_t  mode;
    int64_t  weight;
    int64_t  limit;
    int64_t  asked_us; /* before the acquire */
    int64_t  at_us;
    int64_t  deadline_us;
    int64_t  fence;
    int64_t  left_ms;
    int64_t  lease_ms;
    int64_t  value;
    int32_t  votes;   /* the number of independent servers that granted it, or 0 */
    int32_t  servers; /* the total number of such servers */
} record;

/* Appends a record. Exits on a write error, since an incomplete log proves nothing. */
void record_write(int fd, const record *r);

/* Reads all records into an array that the caller frees. Returns NULL and sets *count to 0 if there are none. */
record *record_read(const char *path, size_t *count);

#endif
