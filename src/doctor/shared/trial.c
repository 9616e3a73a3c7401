/* SPDX-License-Identifier: MIT */
#include "doctor/shared/trial.h"

#include <stdio.h>
#include <string.h>

#include "base/id.h"

#define RANDOM "RANDOM_RANDOM_RANDOM_RANDOM_RAND" /* as long as an id */
#define STAMP "THE_STAMP"
#define SEE_RIGHTS "see the rights in docs/operation/schema.md"

/* The finding for a trial that the database refuses. */
typedef struct refusal {
    int         severity;
    const char *topic, *subject, *remedy;
} refusal;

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

/* Without a real stamp, the batch invents one. */
static void write_batch(const hf__exam *exam, const char *name, const char *stamp, char *sql, size_t size)
{
    const char *text = hf__exam_text(exam, name), *place = strstr(text, STAMP), *quote = stamp != NULL ? "'" : "";

    if (place == NULL)
        snprintf(sql, size, "%s", text);
    else
        snprintf(sql, size, "%.*s%s%s%s%s", (int)(place - text), text, quote, stamp != NULL ? stamp : "NULL", quote,
                 place + strlen(STAMP));
    fill_in(sql);
}

static bool passes(hf__exam *exam, const char *name, const char *stamp, const refusal *refused)
{
    char sql[1024];

    if (exam->status != HF_OK || exam->is_read_only)
        return false;
    write_batch(exam, name, stamp, sql, sizeof sql);
    int status = exam->query(exam, sql, NULL, NULL);
    if (status == HF_OK)
        return true;
    if (status == HF_EREFUSED)
        hf__report(&exam->findings, refused->severity, refused->topic, "%s fails: %s; %s", refused->subject,
                   hf__exam_cause(exam), refused->remedy);
    else if (exam->was_blocked) /* as by a dump */
        hf__report(&exam->findings, HF_NOTABLE, "trial", "%s could not be tried: %s; try again later", refused->subject,
                   hf__exam_cause(exam));
    else
        hf__exam_stop(exam, status);
    return false;
}

bool hf__try_guard(hf__exam *exam, const char *name)
{
    if (!passes(exam, name, NULL, &(refusal){HF_DANGER, "rights", "a guarded transaction", SEE_RIGHTS}))
        return false;
    hf__report(&exam->findings, HF_FINE, "rights", "this account may run guarded transactions");
    return true;
}

bool hf__try_stamp(hf__exam *exam, const char *name, const char *stamp)
{
    return passes(
        exam, name, stamp,
        &(refusal){HF_DANGER, "grant", "the guard of a real grant", "see the error codes in docs/reference/errors.md"});
}

void hf__try_lock(hf__exam *exam, const char *name)
{
    passes(exam, name, NULL, &(refusal){HF_NOTABLE, "locks", "a transaction lock", SEE_RIGHTS});
}
