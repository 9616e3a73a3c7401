/* SPDX-License-Identifier: MIT */
/*
 * The guard of SQL and Redis. Each holder reads a balance in one transaction, and writes it in a second. It may pause
 * between any two steps, and its lease may end there: so the next holder may acquire at any time.
 */
#define HOLDERS 3
#define MAX_AGE 1 /* stands for 7 days */
#define MAX_AHEAD 1
#define LAST_DAY 3
#ifdef PRUNE_AT_THE_AGE_LIMIT
#define KEEP MAX_AGE
#else
#define KEEP (MAX_AGE + MAX_AHEAD)
#endif

byte epoch, fence, grants;
byte today; /* by the resource's clock */
bool failed; /* the store or a clock */
bool ids_fall;
bool ranks_rise = true;

short highest; /* the row: a rank, or 0 */
byte  used_on;
bool  row_locked;
byte  balance;
byte  latest; /* for the proof: the latest grant that has committed */

#ifdef NO_ID_IN_THE_STAMP
#define ID 0
#else
#define ID (ids_fall -> 0 : 1 + _pid)
#endif

#if defined(NO_AGE_LIMIT)
#define is_recent (granted_on <= today + MAX_AHEAD)
#elif defined(NO_LIMIT_FOR_FAST_CLOCKS)
#define is_recent (today <= granted_on + MAX_AGE)
#else
#define is_recent (granted_on <= today + MAX_AHEAD && today <= granted_on + MAX_AGE)
#endif

#ifdef LOCK_ALONE
#define passes true
#else
#define passes (rank == highest || (rank > highest && is_recent))
#endif

inline acquire() {
    grants == _pid;
    if
    :: granted_on = today
    :: !failed -> failed = true;
        if
        :: today > 0 -> granted_on = today - 1
        :: granted_on = today + MAX_AHEAD
        :: granted_on = today + MAX_AHEAD + 1; ranks_rise = false
        fi
    fi;
    fence++;
    grants++;
    rank = epoch * 1000 + fence * 100 + granted_on * 10 + ID;
    ids_fall = false
}

/* Makes all finished holders alike, which saves states. */
inline forget() {
    rank = 0; granted_on = 0; guarded_on = 0; seen = 0
}

inline guard() {
    atomic {
        !row_locked;
        if
        :: passes -> guarded_on = today
        :: else -> forget(); goto done
        fi;
#ifndef NO_ROW_LOCK
        row_locked = true
#endif
    }
}

/* A death or an error rolls the transaction back instead. */
inline commit() {
    row_locked = false;
    if
    :: highest = rank; used_on = guarded_on; guarded_on = 0
    :: forget(); goto done
    fi;
    latest = (_pid > latest -> _pid : latest)
}

active [HOLDERS] proctype holder() {
    short rank;
    byte  granted_on, guarded_on, seen;

    atomic { acquire() }
#if defined(GUARD_ONLY_WRITES)
    seen = balance;
#elif defined(READ_IS_ROLLED_BACK)
    guard();
    atomic { seen = balance; row_locked = false }
#else
    guard();
    atomic { seen = balance; commit() }
#endif
    guard();
    atomic {
        commit();
        assert(balance == seen);                /* no update is lost */
        assert(_pid == latest || !ranks_rise);  /* no earlier holder writes */
        balance = seen + 1;
#ifdef WITNESS
        assert(!(balance == HOLDERS && failed && today == LAST_DAY));
#endif
        forget()
    }
done:
end:
    false
}

inline fail_store() {
    !failed && fence > 0 && grants < HOLDERS -> failed = true;
    if
    :: fence--; ranks_rise = false   /* a failover repeats a fence */
    :: fence--; ranks_rise = false; ids_fall = true
    :: fence = 0; ranks_rise = false /* fences fall, and nobody notices */
    :: fence = 0;                    /* a restore by the recipe */
#ifndef RESTORE_WITHOUT_EPOCH
        epoch++
#endif
    fi
}

active proctype world() {
end:
    do
    :: atomic { fail_store() }
    :: atomic { today < LAST_DAY -> today++ }
    :: atomic { highest != 0 && !row_locked && today > used_on + KEEP -> highest = 0; used_on = 0 }
    od
}
