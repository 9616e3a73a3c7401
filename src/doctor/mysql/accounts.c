/* SPDX-License-Identifier: MIT */
#include "doctor/mysql/accounts.h"

#include <string.h>

typedef struct rights {
    bool sees, ends;
} rights;

static bool grants_globally(const hf__sql_value *line, const char *right)
{
    const char *text = line->bytes, *end = memmem(text, line->len, " ON *.* TO ", strlen(" ON *.* TO "));

    return end != NULL && memmem(text, (size_t)(end - text), right, strlen(right)) != NULL;
}

static bool read_grant(void *arg, const hf__sql_value *line, int count)
{
    rights *found = arg;
    bool    has_all = grants_globally(line, "ALL PRIVILEGES");

    (void)count;
    found->sees |= has_all || grants_globally(line, "PROCESS");
    found->ends |= has_all || grants_globally(line, "SUPER") || grants_globally(line, " CONNECTION") ||
                   grants_globally(line, ",CONNECTION");
    return true;
}

/* Unlike the catalog, SHOW GRANTS includes the active roles. */
void hf__my_check_sessions(hf__exam *exam)
{
    rights found = {false, false};

    if (hf__exam_ask(exam, "sessions", "SELECT 1; SHOW GRANTS", read_grant, &found) && !(found.sees && found.ends))
        hf__report(&exam->findings, HF_NOTABLE, "sessions",
                   "take-over can end only this account's sessions, which is enough if all holders use it; otherwise "
                   "grant it PROCESS and CONNECTION_ADMIN (MariaDB: CONNECTION ADMIN)");
}

void hf__my_check_definers(hf__exam *exam)
{
    bool sees_accounts = hf__exam_try(exam, "SELECT 1 FROM mysql.user, mysql.db WHERE FALSE", NULL, NULL);

    hf__exam_run(exam, sees_accounts ? "rules_definers" : "rules_hidden_definers");
}
