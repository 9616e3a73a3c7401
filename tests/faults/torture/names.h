/* SPDX-License-Identifier: MIT */
/* The names that the workers lock, and their kinds. */
#ifndef HF_TORTURE_NAMES_H
#define HF_TORTURE_NAMES_H

#include <stdint.h>

#define NAMES 10 /* of one set */
#define NAME_SETS_MAX 100

enum name_kind { NAME_MUTEX, NAME_FAIR, NAME_RW, NAME_SEMAPHORE, NAME_PAIRED };

typedef struct name_plan {
    char           name[100];
    enum name_kind kind;
    int64_t        limit; /* of a semaphore */
} name_plan;

extern name_plan names[NAMES * NAME_SETS_MAX];
extern int       name_count;

/* Repeats the first set under other names, until there are this many sets. Call it before names_prefix(). */
void names_multiply(int sets);

/* Prefixes all names, for a store that has other users. Call it at most once. */
void names_prefix(const char *prefix);

#endif
