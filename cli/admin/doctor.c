/* SPDX-License-Identifier: MIT */
/* `holdfast doctor`: one row per finding about the store or the guards; the exit code says whether one is a danger. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include <holdfast/guard.h>

#include "admin/admin.h"
#include "admin/loopback.h"
#include "admin/production.h"
#include "common/deadlock.h"
#include "common/exit.h"
#include "common/help.h"
#include "common/log.h"
#include "common/store.h"
#include "common/subcommands.h"
#include "common/table.h"

/* Only --production has the first column, and the last key. */
static const struct table_column columns[] = {
    {"PART", TABLE_TEXT}, {"STATE", TABLE_TEXT}, {"TOPIC", TABLE_TEXT}, {"WHAT IT MEANS", TABLE_PROSE}};
static const struct table_column keys[] = {{"part", TABLE_TEXT},
                                           {"severity", TABLE_TEXT},
                                           {"topic", TABLE_TEXT},
                                           {"text", TABLE_TEXT},
                                           {"accept", TABLE_TEXT}};

#define COUNT 4

struct report {
    const struct admin_options *options;
    const char                 *part;
    int64_t                     found;
    int64_t                     dangers;
    struct table                table;
};

/* Takes ownership of the topic, the text, and the option that accepts the finding, which may be NULL. */
static void add_row(struct report *report, const char *state, char *topic, char *text, char *option)
{
    char *both;

    if (option != NULL && !report->options->json) {
        if (text != NULL && asprintf(&both, "%s (to take this risk, pass %s)", text, option) >= 0) {
            free(text);
            text = both;
        }
        free(option);
        option = NULL;
    }
    if (report->options->production)
        table_row(&report->table, (char *[]){strdup(report->part), strdup(state), topic, text, option});
    else
        table_row(&report->table, (char *[]){strdup(state), topic, text});
}

static bool is_danger(const hf_finding *finding, bool production)
{
    return finding->severity == HF_DANGER ||
           (finding->severity == HF_NOTABLE && production && production_forbids(finding->topic));
}

/* Returns the finding's state, and counts it. */
static const char *judge(const hf_finding *finding, struct report *report)
{
    report->found++;
    if (!is_danger(finding, report->options->production))
        return finding->severity == HF_NOTABLE ? "note" : "fine";
    if (topic_is_among(finding->topic, report->options->accepted))
        return "accepted";
    report->dangers++;
    return report->options->json ? "danger" : "DANGER";
}

static bool add(const hf_finding *finding, void *arg)
{
    struct report *report = arg;
    bool           json = report->options->json;
    int64_t        dangers = report->dangers;
    const char    *state = judge(finding, report);
    bool           is_in_the_way = report->options->production && report->dangers > dangers;

    add_row(report, state, cell_text(finding->topic, strnlen(finding->topic, sizeof(finding->topic)), json),
            cell_text(finding->text, strnlen(finding->text, sizeof(finding->text)), json),
            is_in_the_way ? option_to_accept(finding->topic) : NULL);
    return true;
}

static int check_deadlocks(hf_client *client, struct report *report, hf_error *err)
{
    char *text;
    int   status = deadlock_find(&text, client, NULL, HF_FOREVER, err);

    if (status == HF_OK && text == NULL)
        add(&(hf_finding){HF_FINE, "deadlocks", "no cycle among the waiters that the store lists"}, report);
    if (text != NULL)
        add_row(report, "note", strdup("deadlocks"), text, NULL);
    return status;
}

/* This is no danger, because the address may be that of a proxy, or of the only machine. */
static void add_loopback(const char *origin, const char *url, struct report *report)
{
    char text[HF_URL_SIZE + 200];

    snprintf(text, sizeof(text),
             "%s names a server on this host: %s; if other hosts have their own, they share no lock with this one, so "
             "name one server on all of them",
             origin, url);
    report->found++;
    add_row(report, "note", strdup("origin"), cell_text(text, strlen(text), report->options->json), NULL);
}

static void describe_unnamed(hf_finding *finding, const struct admin_options *options)
{
    struct store_origin origin = store_origin();
    bool                is_refused = *origin.mistake != '\0';

    finding->severity = is_refused ? HF_DANGER : HF_NOTABLE;
    snprintf(finding->text, sizeof(finding->text),
             "no store is named, %s%.90s; name your server, or sqlite: for one machine, in HOLDFAST_STORE%s",
             is_refused ? "so no lock can be taken, since "
                        : "so only 'holdfast run' can lock, and only on this machine",
             origin.mistake, options->guards != NULL ? ", or pass --no-store if you use none" : "");
}

static void add_origin(const hf_client *client, struct report *report)
{
    const char *origin = store_origin().name, *url = hf_client_url(client);
    bool        is_local = strncmp(url, "sqlite:", 7) == 0 || strncmp(url, "memory:", 7) == 0;
    hf_finding  finding = {HF_NOTABLE, "origin", ""};

    if (origin == NULL) {
        describe_unnamed(&finding, report->options);
    } else if (is_local && report->options->production) {
        snprintf(finding.text, sizeof(finding.text),
                 "%s names a store that excludes no other machine: %.180s; name your server there", origin, url);
    } else if (report->options->production && url_is_loopback(url)) {
        add_loopback(origin, url, report);
        return;
    } else {
        finding.severity = HF_FINE;
        snprintf(finding.text, sizeof(finding.text), "%s names the store %s", origin, url);
    }
    add(&finding, report);
}

/* Whether every user may enter each folder above a regular file, and read that file. */
static bool is_public(const char *file)
{
    char       *path = realpath(file, NULL);
    struct stat info;
    bool        is_open = path != NULL && stat(path, &info) == 0 && S_ISREG(info.st_mode) && (info.st_mode & S_IROTH);

    for (char *slash; is_open && (slash = strrchr(path, '/')) != path;) {
        *slash = '\0';
        is_open = stat(path, &info) == 0 && (info.st_mode & S_IXOTH);
    }
    free(path);
    return is_open;
}

static void add_password(struct report *report)
{
    struct store_origin origin = store_origin();
    hf_finding          finding = {HF_NOTABLE, "password", ""};

    if (!origin.has_password || !is_public(origin.name))
        return;
    snprintf(finding.text, sizeof(finding.text),
             "every user can read the password in %.140s; move it to a private file and name that by password-file=, "
             "or chmod o-r this one",
             origin.name);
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

static int check_store(hf_client *client, struct report *report, hf_error *err)
{
    report->part = "store";
    int status = hf_check(client, add, report, err);
    if (status == HF_OK || report->found > 0) {
        add_origin(client, report);
        add_password(report);
    }
    if (status == HF_OK && report->options->production)
        status = hf_check_with_grant(client, NULL, 0, add, report, err);
    return status == HF_OK && report->options->deadlocks ? check_deadlocks(client, report, err) : status;
}

static int check_guards(hf_client *client, struct report *report, hf_error *err)
{
    report->part = "database";
    return hf_check_with_grant(client, report->options->guards, report->options->timeout_ms, add, report, err);
}

static void log_dangers(const hf_client *client, const struct report *report)
{
    long long   count = report->dangers;
    const char *verb = count == 1 ? " endangers" : "s endanger";
    char       *store = store_describe(client);

    if (report->options->production)
        log_message("not ready: %lld finding%s production; mend each danger, or pass the --accept that it names", count,
                    verb);
    else if (client == NULL)
        log_message("%lld finding%s guarded work in this database", count, verb);
    else
        log_message("%lld finding%s locks in store %s", count, verb, store != NULL ? store : "?");
    free(store);
}

/* Without a client, it checks no store. */
static int doctor(hf_client *client, const struct admin_options *options)
{
    struct report report = {.options = options};
    size_t        first = options->production ? 0 : 1;
    size_t        count = COUNT - first + (options->production && options->json);
    hf_error      err;

    table_begin(&report.table, "findings", (options->json ? keys : columns) + first, count, options->json);
    int status = client != NULL ? check_store(client, &report, &err) : HF_OK;
    if (status == HF_OK && options->guards != NULL)
        status = check_guards(client, &report, &err);
    int code = print_findings(&report, status, &err);
    table_end(&report.table);
    if (code == CODE_DANGER)
        log_dangers(client, &report);
    return code;
}

/* A check of the database alone ends here, before a store is opened. */
static int check(struct admin_options *options)
{
    if (options->operand != NULL)
        return log_usage("doctor",
                         "doctor takes no name: it examines the whole store, or with --guards URL a database");
    if (options->no_store && (options->guards == NULL || options->store != NULL || options->deadlocks))
        return log_usage("doctor", "--no-store needs --guards URL, and excludes --store and --deadlocks");
    if (options->guards == NULL || (options->production && !options->no_store))
        return -1;
    if (options->store != NULL || options->deadlocks)
        return log_usage(
            "doctor", "--guards checks no store, so --store and --deadlocks need --production or a call of their own");
    return doctor(NULL, options);
}

int doctor_main(int argc, char **argv)
{
    return admin_main(&(struct admin_command){"jdGPNA", help_doctor, check, doctor, STORE_ANY}, argc, argv);
}
