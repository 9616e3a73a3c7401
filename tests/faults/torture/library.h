/* SPDX-License-Identifier: MIT */
/* The functions that workers call. They are those of this build, unless the process has switched to another. */
#ifndef HF_TORTURE_LIBRARY_H
#define HF_TORTURE_LIBRARY_H

#include <stdbool.h>

#include <holdfast.h>

#define LIBRARY_FUNCTIONS(X)                                                                                           \
    X(hf_acquire)                                                                                                      \
    X(hf_all)                                                                                                          \
    X(hf_close)                                                                                                        \
    X(hf_fence) X(hf_free) X(hf_left) X(hf_mutex) X(hf_open) X(hf_reader) X(hf_release) X(hf_semaphore) X(hf_writer)

#define LIBRARY_MEMBER(name) __typeof__(name) *(name);
extern struct library {
    LIBRARY_FUNCTIONS(LIBRARY_MEMBER)
} library;

/* Switches to the libholdfast at this path. Returns false after printing the reason. */
bool library_load(const char *path);

#endif
