/* SPDX-License-Identifier: MIT */
#include "doctor/shared/exam.h"

#include <string.h>

#include "guards/texts.h"

extern const hf__guard_text hf__doctor_texts[];

bool hf__exam_try(hf__exam *exam, const char *sql, hf__sql_row_fn *row, void *arg)
{
    int status = exam->status == HF_OK ? exam->query(exam, sql, row, arg) : exam->status;

    if (status != HF_OK && status != HF_EREFUSED) {
        exam->status = status;
        exam->findings.stopped = true;
    }
    return status == HF_OK;
}

/* A driver's message has the URL before the server's words, and advice for a lock store after them. */
bool hf__exam_ask(hf__exam *exam, const char *topic, const char *sql, hf__sql_row_fn *row, void *arg)
{
    if (hf__exam_try(exam, sql, row, arg))
        return true;
    const char *colon = strstr(exam->err.text, ": "), *cause = colon != NULL ? colon + 2 : exam->err.text;
    hf__report(&exam->findings, HF_NOTABLE, topic, "one check was left out: %.*s", (int)strcspn(cause, ";"), cause);
    return false;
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

bool hf__exam_run(hf__exam *exam, const char *topic)
{
    check self = {exam, topic, .is_safe = true};

    for (const hf__guard_text *each = hf__doctor_texts; each->text != NULL; each++)
        if (strcmp(each->dialect, exam->dialect) == 0 && strcmp(each->name, topic) == 0)
            hf__exam_ask(exam, topic, strstr(each->text, "SELECT"), report_row, &self); /* after its comment */
    return self.is_safe;
}

void hf__exam_run_rest(hf__exam *exam)
{
    static const char *const topics[] = {"rights", "rules", "marks", "pruning", "holders"};

    for (size_t i = 0; i < sizeof topics / sizeof topics[0]; i++)
        hf__exam_run(exam, topics[i]);
}
