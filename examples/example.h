/* SPDX-License-Identifier: MIT */
#ifndef EXAMPLE_H
#define EXAMPLE_H

/* Helpers for the small examples. A failed call prints its error and ends the program. */
#include <holdfast.h>

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define CHECK(call) check((call), &err, #call)

static inline void check(int status, const hf_error *err, const char *call)
{
    if (status == HF_OK)
        return;
    fprintf(stderr, "%s: %s: %s\n", call, hf_status_name(status), err->text);
    exit(1);
}

/* An assertion. The test suite runs every example. */
#define EXPECT(condition) expect((condition), #condition)

static inline void expect(bool condition, const char *what)
{
    if (condition)
        return;
    fprintf(stderr, "assertion failed: %s\n", what);
    exit(1);
}

/* Opens the store given by the first argument, or else $HOLDFAST_STORE. */
static inline hf_client *example_open(int argc, char *argv[])
{
    hf_client *client;
    hf_error   err;
    CHECK(hf_open(&client, argc > 1 ? argv[1] : NULL, NULL, &err));
    return client;
}

#endif
