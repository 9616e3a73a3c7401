/* SPDX-License-Identifier: MIT */
#ifndef SETTLEMENT_REQUESTS_H
#define SETTLEMENT_REQUESTS_H

/* The settlement requests of a run, one per line of the input. demo/generate.c describes the data. */
#include <stddef.h>
#include <stdint.h>

struct request {
    char    id[16];
    char    order[24];
    char    cabinet[128];
    int64_t amount_cents;
    char    door_closed[64];
};

struct requests {
    struct request *list;
    size_t          count;
};

/* Reads the whole file. On an error, exits with a message that gives the file, the line and the remedy. */
void requests_read(struct requests *requests, const char *path);
void requests_free(struct requests *requests);

#endif
