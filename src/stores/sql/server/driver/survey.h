/* SPDX-License-Identifier: MIT */
/* Checks of a server's settings that apply both to a lock store and to the database that has the user's data. */
#ifndef HF_STORES_DATABASE_SURVEY_H
#define HF_STORES_DATABASE_SURVEY_H

#include "stores/shared/findings.h"

/* How findings are worded. The roles' topics differ, so that an accepted risk of one hides none of the other. */
typedef struct hf__survey_role {
    const char *crash_topic, *crash_loss;
    const char *failover_topic, *failover_loss;
    const char *doubt_topic;   /* for replicas that may not exist, or that may be mere readers of the log */
    const char *writers_topic; /* for several servers that take writes */
    const char *writers_loss;
    const char *galera_effect;
} hf__survey_role;

extern const hf__survey_role hf__survey_of_store, hf__survey_of_data;

typedef struct hf__survey {
    const hf__survey_role *role;
    hf__findings          *findings;

    /* Gives the first value of a SELECT's answer, or "" if it has no row or is refused. */
    void (*query)(void *arg, const char *sql, char *text, size_t size);
    void *arg;
} hf__survey;

/* Reports a setting on which commits depend in a crash. It has `value`, and should have `wanted` unless it is safe. */
void hf__survey_flush(const hf__survey *survey, const char *setting, const char *value, bool is_safe,
                      const char *wanted);

/* Reports "FACT, so a failover may LOSS; REMEDY". */
void hf__survey_failover(const hf__survey *survey, const char *topic, const char *fact, const char *remedy);

/* Notes the replicas for which commits do not wait, although they wait for others. */
void hf__survey_others(const hf__survey *survey, const char *which);

#endif
