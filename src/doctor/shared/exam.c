/* SPDX-License-Identifier: MIT */
#include "doctor/shared/exam.h"

#include <stdio.h>
#include <string.h>

#include "guards/texts.h"

extern const hf__guard_text hf__doctor_texts[];

void hf__exam_stop(hf__exam *exam, int status)
{
    exam->status = status;
    exam->findings.stopped = true;
}

/* A driver's message has the URL before the server's words, and advice for a lock store after them. */
const char *hf__exam_cause(hf__exam *exam)
{
    char *colon = strstr(exam->err.text, ": "), *cause = colon != NULL ? colon + 2 : exam->err.text;

    cause[strcspn(cause, ";")] = '\0';
    return cause;
}

static bool has_name(const hf__exam *exam, const hf__guard_text *text, const char *name)
{
    return strcmp(text->dialect, exam->dialect) == 0 && strcmp(text->name, name) == 0;
}

const char *hf__exam_text(const hf__exam *exam, const char *name)
{
    const hf__guard_text *each = hf__doctor_texts;

    while (!has_name(exam, each, name))
        each++;
    return each->text;
}

bool hf__exam_try(hf__exam *exam, const char *sql, hf__sql_row_fn *row, void *arg)
{
    int status = exam->status == HF_OK ? exam->query(exam, sql, row, arg) : exam->status;

    if (status != HF_OK && status != HF_EREFUSED)
        hf__exam_stop(exam, status);
    return status == HF_OK;
}

bool hf__exam_ask(hf__exam *exam, const char *topic, const char *sql, hf__sql_row_fn *row, void *arg)
{
    if (hf__exam_try(exam, sql, row, arg))
        return true;
    if (exam->status == HF_OK)
        hf__report(&exam->findings, HF_NOTABLE, topic, "one check was left out: %s", hf__exam_cause(exam));
    return false;
}

typedef struct first_value {
    char  *text;
    size_t size;
} first_value;

static bool read_value(void *arg, const hf__sql_value *row, int count)
{
    first_value *to = arg;

    if (count > 0 && to->text[0] == '\0')
        snprintf(to->text, to->size, "%.*s", (int)row[0].len, (const char *)row[0].bytes);
    return true;
}

bool hf__exam_value(hf__exam *exam, const char *sql, char *text, size_t size)
{
    text[0] = '\0';
    return hf__exam_try(exam, sql, read_value, &(first_value){text, size});
}

typedef struct check {
    hf__exam   *exam;
    const char *topic;
    bool        is_safe;
} check;

static bool is_word(const hf__sql_value *value, const char *word)
{
    return value->len == strlen(word) && memcmp(value->bytes, word, value->len) == 0;
}

static bool report_row(void *arg, const hf__sql_value *row, int count)
{
    enum { STATE, FACT, REMEDY, COLUMNS };
    check *self = arg;

    if (count != COLUMNS)
        return true;
    int severity = is_word(&row[STATE], "fine") ? HF_FINE : is_word(&row[STATE], "note") ? HF_NOTABLE : HF_DANGER;
    hf__report(&self->exam->findings, severity, self->topic, "%.*s%s%.*s", (int)row[FACT].len,
               (const char *)row[FACT].bytes, row[REMEDY].len > 0 ? "; " : "", (int)row[REMEDY].len,
               (const char *)row[REMEDY].bytes);
    self->is_safe &= severity != HF_DANGER;
    return true;
}

bool hf__exam_run(hf__exam *exam, const char *name)
{
    char  topic[32];
    check self = {exam, topic, .is_safe = true};

    snprintf(topic, sizeof topic, "%.*s", (int)strcspn(name, "_"), name);
    for (const hf__guard_text *each = hf__doctor_texts; each->text != NULL; each++)
        if (has_name(exam, each, name))
            hf__exam_ask(exam, topic, strstr(each->text, "SELECT"), report_row, &self); /* after its comment */
    return self.is_safe;
}

void hf__exam_run_rest(hf__exam *exam)
{
    static const char *const topics[] = {"engines", "anonymous", "rules", "marks", "pruning", "holders", "sessions"};

    for (size_t i = 0; i < sizeof topics / sizeof topics[0]; i++)
        hf__exam_run(exam, topics[i]);
}
