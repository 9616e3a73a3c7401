/* SPDX-License-Identifier: MIT */
/*
 * A survey reads the marks or holders of many names with few requests, by scanning the prefix that they share. If that
 * passes too many other names, it learns to use longer prefixes, and at last reads each name alone.
 */
#ifndef HF_JOBS_SURVEY_H
#define HF_JOBS_SURVEY_H

#include <holdfast.h>

typedef struct hf__survey_item {
    const char *name;
    void       *arg;
} hf__survey_item;

/* Set one of the first two functions. It gets the `arg` of the name's item. Marks have their bounds (contract 33). */
typedef struct hf__survey {
    hf_client *client;
    void (*on_mark)(const hf_mark *mark, void *arg);
    void (*on_holder)(void *arg);
    bool (*is_interrupted)(const void *owner); /* asked between requests */
    const void *owner;
    size_t      prefix_min; /* a shorter prefix has proved too costly */
} hf__survey;

/* Sorts the items. Returns HF_OK, HF_CANCELLED or a failure. */
[[nodiscard]] int hf__survey_run(hf__survey *survey, hf__survey_item *items, size_t count, hf_error *err);

#endif
