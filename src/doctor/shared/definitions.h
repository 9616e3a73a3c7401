/* SPDX-License-Identifier: MIT */
/* Compares the statements of the guards' schema with the texts in a database's catalog. */
#ifndef HF_DOCTOR_DEFINITIONS_H
#define HF_DOCTOR_DEFINITIONS_H

#include "doctor/shared/exam.h"

/* What a statement of the schema creates. */
typedef struct hf__object {
    char        type[16]; /* such as "PROCEDURE" */
    char        name[65];
    const char *text; /* the statement from that name on */
} hf__object;

/* Reads the next object of the dialect's schema. *index begins at 0. */
bool hf__next_object(const char *dialect, size_t *index, hf__object *object);

/* A row function that puts a copy of the first column into a char *, which begins as NULL. Free that. */
bool hf__copy_row(void *text, const hf__sql_value *columns, int count);

/* Whether the texts differ only in what clients and servers remove: spaces, comments and names of character sets. */
bool hf__is_same_sql(const char *ours, const char *stored);

/* Whether `list` has a line, after its first, that begins with this name and the fingerprint of the stored text. */
bool hf__is_listed_sql(const char *list, const char *name, const char *stored);

/* Names for one finding. It shows the first three. */
typedef struct hf__names {
    int  count;
    char text[128];
} hf__names;

void hf__names_add(hf__names *names, const char *name);

/* Reports "FACT NAMES; REMEDY", unless there are no names. */
void hf__names_report(const hf__names *names, hf__exam *exam, int severity, const char *topic, const char *fact,
                      const char *remedy);

/* Reports the state of the schema. */
void hf__report_objects(hf__exam *exam, const hf__names *missing, const hf__names *altered);

#endif
