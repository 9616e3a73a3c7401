/* SPDX-License-Identifier: MIT */
/* The mark in the user's transaction. Callers run one job, and may die before each step that others can see. */
#define HOLDERS 3
#define NOBODY 255

mtype = { absent, live, expired };

byte  owner = NOBODY;
bool  store_mark; /* only a cache */
mtype row = absent;
bool  row_locked;
byte  effects; /* since the last mark expired */
bool  ever_done;

inline end_transaction() {
    row_locked = row_locked && !in_transaction;
    in_transaction = false
}

inline may_die() {
    if
    :: skip
    :: atomic { end_transaction(); goto dead }
    fi
}

/* holdfast_once: waits for a duplicate's transaction, and refuses a job that is done. */
inline insert_mark() {
    atomic {
        !row_locked;
        if
        :: row == live -> goto done
        :: else
        fi;
#ifndef NO_ROW_LOCK
        row_locked = true;
        in_transaction = true
#endif
    }
}

inline commit_work() {
    effects++;
    ever_done = true;
    assert(effects == 1) /* at most once */
}

active [HOLDERS] proctype caller() {
    bool in_transaction;

    if
    :: store_mark -> goto done
    :: atomic { owner == NOBODY && !store_mark -> owner = _pid }
    fi;
    may_die();
    insert_mark();
#ifdef STORE_MARK_BEFORE_THE_COMMIT
    store_mark = true;
#endif
    may_die();
#if defined(MARK_ONLY_IN_THE_STORE)
    atomic { commit_work(); end_transaction() }
#elif defined(MARK_AFTER_THE_WORK)
    atomic { commit_work() }
    may_die();
    atomic { row = live; end_transaction() }
#elif defined(MARK_BEFORE_THE_WORK)
    atomic { row = live; end_transaction() }
    may_die();
    atomic { commit_work() }
#else
    atomic { commit_work(); row = live; end_transaction() }
#endif
done:
    may_die();
    if
    :: atomic { owner == _pid -> store_mark = true; owner = NOBODY }
    :: else
    fi;
    assert(ever_done); /* a caller that reports success is right */
#ifdef WITNESS
    assert(!store_mark);
#endif
dead:
    skip
}

#ifdef PRUNE_LIVE_MARKS
#define may_prune (row != absent)
#else
#define may_prune (row == expired)
#endif

active proctype world() {
end:
    do
    :: atomic { owner != NOBODY -> owner = NOBODY }         /* the lease ends */
    :: atomic { store_mark -> store_mark = false }          /* a failover */
    :: atomic { row == live -> row = expired; effects = 0 } /* keep is over, so the job may run again */
    :: atomic { may_prune && !row_locked -> row = absent }
    od
}
