/* SPDX-License-Identifier: MIT */
#include "doctor/shared/trial.h"

#include <stdio.h>
#include <string.h>

#include "base/id.h"

#define RANDOM "RANDOM_RANDOM_RANDOM_RANDOM_RAND" /* as long as an id */

/* Joins the lines, since a driver knows a statement by the characters after the last semicolon. */
static void fill_in(char *sql)
{
    hf_id id = {0};
    char  hex[HF_ID_HEX], *at;

    hf__id_random(&id); /* without randomness, two trials merely wait for each other */
    hf__id_hex(&id, hex);
    while ((at = strstr(sql, RANDOM)) != NULL)
        memcpy(at, hex, HF_ID_HEX - 1);
    while ((at = strchr(sql, '\n')) != NULL)
        memmove(at, at + 1, strlen(at));
}

static bool passes(hf__exam *exam, const char *name, int severity, const char *topic, const char *subject)
{
    char sql[1024];

    if (exam->status != HF_OK || exam->is_read_only)
        return false;
    snprintf(sql, sizeof sql, "%s", hf__exam_text(exam, name));
    fill_in(sql);
    int status = exam->query(exam, sql, NULL, NULL);
    if (status == HF_OK)
        return true;
    if (status == HF_EREFUSED)
        hf__report(&exam->findings, severity, topic, "%s fails: %s; see the rights in docs/reference/guards.md",
                   subject, hf__exam_cause(exam));
    else if (exam->was_blocked) /* as by a dump */
        hf__report(&exam->findings, HF_NOTABLE, "trial", "%s could not be tried: %s; try again later", subject,
                   hf__exam_cause(exam));
    else
        hf__exam_stop(exam, status);
    return false;
}

bool hf__try_guard(hf__exam *exam, const char *name)
{
    if (!passes(exam, name, HF_DANGER, "rights", "a guarded transaction"))
        return false;
    hf__report(&exam->findings, HF_FINE, "rights", "this account may run guarded transactions");
    return true;
}

void hf__try_lock(hf__exam *exam)
{
    passes(exam, "try_lock", HF_NOTABLE, "locks", "a transaction lock");
}
