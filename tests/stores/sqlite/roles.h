/* SPDX-License-Identifier: MIT */
/* The roles that helper processes (helper.h) play in the tests of the SQLite store. */
#ifndef HF_TESTS_STORES_SQLITE_ROLES_H
#define HF_TESTS_STORES_SQLITE_ROLES_H

#include <stdatomic.h>

#define PROCESS_FILE "process.db"
#define PROCESS_URL "sqlite:" PROCESS_FILE
#define UNPRIVILEGED_ID 65534 /* user and group of roles that must not be root */

#define CROWD_NAMES 4
#define CROWD_GRANTS_MIN 200 /* on a slow machine, the processes run until they have more */

typedef struct shared_page {
    struct {
        atomic_llong weight, fence;
    } names[CROWD_NAMES];
    atomic_llong grants, violations, fence_faults, timeouts;
} shared_page;

shared_page *share_page(void);

/* These play the role argv[1], and return the exit code. */
int play_process(int argc, char **argv);
int play_files(int argc, char **argv);

#endif
