/* SPDX-License-Identifier: MIT */
/*
 * The guard of a file (src/guards/file.c). Each holder guards the file, reads it and replaces it. All run at once, as
 * if the lock had failed completely. A holder's rank is its _pid. A death is a pause that never ends.
 */
#define HOLDERS 3

/* A folder is a set of bits, in the order of the names. */
#define ENTRY (1 << (2 * _pid))
#define STAGED (2 * ENTRY)
#define NAMES (2 * HOLDERS)

byte folder, content;
byte latest; /* for the proof: the highest rank that has entered */

/* A listing has each name that was there all the time, and may have each that was there at some time. */
byte throughout[HOLDERS], at_some_time[HOLDERS];
bool listing[HOLDERS];

inline set_folder(names) {
    d_step {
        folder = names;
        for (i : 0 .. HOLDERS - 1) {
            throughout[i] = throughout[i] & folder;
            at_some_time[i] = (listing[i] -> at_some_time[i] | folder : 0)
        }
        i = 0
    }
}

inline list_entries() {
    atomic { listing[_pid] = true; throughout[_pid] = folder; at_some_time[_pid] = folder }
    atomic {
        listed = throughout[_pid];
        for (i : 0 .. NAMES - 1) {
            if
            :: at_some_time[_pid] & ~listed & (1 << i) -> listed = listed | (1 << i)
            :: skip
            fi
        }
        i = 0; listing[_pid] = false; throughout[_pid] = 0; at_some_time[_pid] = 0
    }
}

#ifdef DELETE_HIGHEST_FIRST
#define NEXT (listed >= 8 -> 8 : (listed >= 4 -> 4 : (listed >= 2 -> 2 : 1)))
#else
#define NEXT (listed & -listed)
#endif

#ifdef KEEP_STAGED_CONTENT
#define EARLIER ((ENTRY - 1) & (1 | 4))
#else
#define EARLIER (ENTRY - 1)
#endif

inline enter() {
    set_folder(folder | ENTRY);
    list_entries();
    if
    :: listed >= ENTRY && listed < 2 * STAGED -> listed = listed & EARLIER /* the highest name has our stamp */
    :: else -> listed = 0; goto refused
    fi;
    do
    :: atomic { listed != 0 -> set_folder(folder & ~NEXT); listed = listed & ~NEXT }
    :: else -> break
    od;
    latest = (_pid > latest -> _pid : latest)
}

active [HOLDERS] proctype holder() {
    byte seen, listed, i;

#ifndef GUARD_ONLY_WRITES
    enter();
#endif
    seen = content;
#ifdef STAGE_AFTER_THE_CHECK
    enter();
    set_folder(folder | STAGED);
#else
    set_folder(folder | STAGED);
    enter();
#endif
    if
    :: atomic { folder & STAGED -> /* the rename */
            set_folder(folder & ~STAGED);
            assert(content == seen); /* no update is lost */
            assert(_pid == latest);  /* no earlier holder writes */
            content = seen + 1;
#ifdef WITNESS
            assert(content < HOLDERS)
#endif
        }
    :: else
    fi;
    goto done;
refused:
    skip;
#ifdef REFUSED_HOLDER_DELETES_ITS_ENTRY
    set_folder(folder & ~ENTRY);
#endif
    set_folder(folder & ~STAGED);
done:
    seen = 0
}
