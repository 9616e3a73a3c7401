/* SPDX-License-Identifier: MIT */
/* See the header. */
#include "library.h"

#include <dlfcn.h>
#include <stdio.h>

#define LINKED(name) name,
struct library library = {LIBRARY_FUNCTIONS(LINKED)};

/* Without this flag, the other library's calls of its own functions would reach this build. Only glibc has it. */
#ifndef RTLD_DEEPBIND
#define RTLD_DEEPBIND 0
#endif

#define AND_LOADED(name) &&(*(void **)&library.name = dlsym(other, #name)) != NULL

bool library_load(const char *path)
{
    void *other = dlopen(path, RTLD_NOW | RTLD_LOCAL | RTLD_DEEPBIND);

    if (other != NULL LIBRARY_FUNCTIONS(AND_LOADED))
        return true;
    fprintf(stderr, "torture: %s\n", dlerror());
    return false;
}
