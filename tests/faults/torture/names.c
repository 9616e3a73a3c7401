/* SPDX-License-Identifier: MIT */
/* The names that the workers lock; see the header. */
#include "names.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int name_count = NAMES;

name_plan names[NAMES * NAME_SETS_MAX] = {
    {"mutex", NAME_MUTEX, 1},
    {"a {mutex} of 100%s, \xff", NAME_MUTEX, 1},
    {"Mutex", NAME_MUTEX, 1},
    {"fair", NAME_FAIR, 1},
    {"rw/1", NAME_RW, 1},
    {"rw/2", NAME_RW, 1},
    {"semaphore/3", NAME_SEMAPHORE, 3},
    {"semaphore/7", NAME_SEMAPHORE, 7},
    {"pair/left", NAME_PAIRED, 1},
    {"pair/right", NAME_PAIRED, 1},
};

void names_multiply(int sets)
{
    for (; name_count < sets * NAMES; name_count++) {
        name_plan copy = names[name_count % NAMES];
        snprintf(copy.name, sizeof(copy.name), "%d/%.60s", name_count / NAMES, names[name_count % NAMES].name);
        names[name_count] = copy;
    }
}

void names_prefix(const char *prefix)
{
    for (int i = 0; i < name_count; i++) {
        char own[sizeof(names[i].name)];
        memcpy(own, names[i].name, sizeof(own));
        if (snprintf(names[i].name, sizeof(own), "%s%s", prefix, own) >= (int)sizeof(own))
            abort(); /* truncated names would not be distinct */
    }
}
