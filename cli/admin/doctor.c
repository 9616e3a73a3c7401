/* SPDX-License-Identifier: MIT */
/* `holdfast doctor`: one row per finding about the store or the guards; the exit code says whether one is a danger. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <holdfast/guard.h>

#include "admin/admin.h"
#include "common/deadlock.h"
#include "common/exit.h"
#include "common/help.h"
#include "common/log.h"
#include "common/store.h"
#include "common/subcommands.h"
#include "common/table.h"

static const struct table_column columns[] = {
    {"STATE", TABLE_TEXT}, {"TOPIC", TABLE_TEXT}, {"WHAT IT MEANS", TABLE_PROSE}};
static const struct table_column keys[] = {{"severity", TABLE_TEXT}, {"topic", TABLE_TEXT}, {"text", TABLE_TEXT}};

#define COUNT 3

struct report {
    bool         json, deadlocks;
    int64_t      found;
    int64_t      dangers;
    struct table table;
};

static const char *severity_name(int severity, bool json)
{
    if (severity == HF_DANGER)
        return json ? "danger" : "DANGER";
    return severity == HF_NOTABLE ? "note" : "fine";
}

static bool add(const hf_finding *finding, void *arg)
{
    struct report *report = arg;
    bool           json = report->json;
    char          *cells[COUNT] = {
                 strdup(severity_name(finding->severity, json)),
                 cell_text(finding->topic, strnlen(finding->topic, sizeof(finding->topic)), json),
                 cell_text(finding->text, strnlen(finding->text, sizeof(finding->text)), json),
    };

    report->found++;
    report->dangers += finding->severity == HF_DANGER;
    table_row(&report->table, cells);
    return true;
}

static int check_deadlocks(hf_client *client, struct report *report, hf_error *err)
{
    char *text;
    int   status = deadlock_find(&text, client, NULL, HF_FOREVER, err);

    if (status == HF_OK && text == NULL)
        add(&(hf_finding){HF_FINE, "deadlocks", "no cycle among the waiters that the store lists"}, report);
    if (text != NULL)
        table_row(&report->table, (char *[]){strdup("note"), strdup("deadlocks"), text});
    return status;
}

static void add_origin(const hf_client *client, struct report *report)
{
    const char *origin = store_origin().name;
    hf_finding  finding = {HF_FINE, "origin", ""};

    if (origin != NULL)
        snprintf(finding.text, sizeof(finding.text), "%s names the store %s", origin, hf_client_url(client));
    else
        snprintf(finding.text, sizeof(finding.text),
                 "neither --store, HOLDFAST_STORE nor /etc/holdfast/store names a store, so this user's local default "
                 "applies");
    add(&finding, report);
}

/* If the check fails midway, the findings so far are still printed, because they may explain the failure. */
static int print_findings(struct report *report, int status, const hf_error *err)
{
    if ((status == HF_OK || report->found > 0) && !table_print(&report->table)) {
        log_message("cannot print the findings");
        return CODE_SYSTEM;
    }
    if (status != HF_OK)
        return log_error(err);
    return report->dangers == 0 ? CODE_OK : CODE_DANGER;
}

static int check_store(hf_client *client, struct report *report)
{
    hf_error err;
    int      status = hf_check(client, add, report, &err);

    if (status == HF_OK || report->found > 0)
        add_origin(client, report);
    if (status == HF_OK && report->deadlocks)
        status = check_deadlocks(client, report, &err);
    int code = print_findings(report, status, &err);
    if (code != CODE_DANGER)
        return code;
    char *store = store_describe(client);
    log_message("%lld finding%s locks in store %s", (long long)report->dangers,
                report->dangers == 1 ? " endangers" : "s endanger", store != NULL ? store : "?");
    free(store);
    return CODE_DANGER;
}

static int doctor(hf_client *client, const struct admin_options *options)
{
    struct report report = {.json = options->json, .deadlocks = options->deadlocks};

    table_begin(&report.table, "findings", options->json ? keys : columns, COUNT, options->json);
    if (store_origin().empty_variable)
        add(&(hf_finding){HF_DANGER, "environment", STORE_EMPTY_TEXT}, &report);
    int code = check_store(client, &report);
    table_end(&report.table);
    return code;
}

static int check_guards(const struct admin_options *options)
{
    struct report report = {.json = options->json};
    hf_error      err;

    table_begin(&report.table, "findings", options->json ? keys : columns, COUNT, options->json);
    int code = print_findings(&report, hf_check_guards(options->guards, options->timeout_ms, add, &report, &err), &err);
    table_end(&report.table);
    if (code == CODE_DANGER)
        log_message("%lld finding%s guarded work in this database", (long long)report.dangers,
                    report.dangers == 1 ? " endangers" : "s endanger");
    return code;
}

/* With --guards, the command ends here, before a store is opened. */
static int check(struct admin_options *options)
{
    if (options->operand != NULL)
        return log_usage("doctor",
                         "doctor takes no name: it examines the whole store, or with --guards URL a database");
    if (options->guards != NULL && (options->store != NULL || options->deadlocks))
        return log_usage("doctor", "--guards checks no store, so --store and --deadlocks need a call of their own");
    return options->guards != NULL ? check_guards(options) : -1;
}

int doctor_main(int argc, char **argv)
{
    return admin_main(&(struct admin_command){"jdG", help_doctor, check, doctor}, argc, argv);
}
