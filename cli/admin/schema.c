/* SPDX-License-Identifier: MIT */
/* `holdfast schema`: prints the SQL that creates a store's tables, the guards, or a table's protection. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <holdfast/guard.h>

#include "common/duration.h"
#include "common/exit.h"
#include "common/help.h"
#include "common/log.h"
#include "common/option.h"
#include "common/subcommands.h"

#define SILENCE_MAX_MS 86400000

static const char cost_of_replacing[] =
    "-- This script also replaces the procedures that a release has changed. Run it as their DEFINER.\n"
    "-- On MariaDB, no call fails, and all rights stay.\n"
    "-- WARNING: MySQL must drop each procedure first. Calls in that moment fail, and must be rolled back, and\n"
    "-- rights that were granted on the procedure itself are lost. Grant them again afterwards.\n"
    "-- If the script fails or is interrupted, run it again at once, because a procedure may be missing.\n";

struct request {
    bool         guards, uninstall, replace;
    int          take_over_s; /* 0: the setting stays */
    const char  *except;      /* the names that exist already, or NULL */
    bool         no_delimiter;
    bool         has_details; /* an option that belongs to --protect was given */
    hf_rule      rule;
    const char **columns;
    size_t       column_count;
    char        *operations;
};

struct script {
    bool has_delimiter; /* without one, MySQL's shell would end a procedure at the first semicolon */
    bool has_begun;
};

/* The library knows each spelling of a dialect. */
static bool is_dialect(const char *given, const char *dialect)
{
    return hf_guard_statement(given, "guard") == hf_guard_statement(dialect, "guard");
}

static int print_store(const char *type)
{
    const char *schema = hf_schema(type);

    if (schema == NULL) {
        log_message("no schema for store '%s' in this build; only mysql, postgresql and sqlite have tables", type);
        return CODE_STORE;
    }
    fputs(schema, stdout);
    return CODE_OK;
}

/* Returns the statement from the name that it creates on, or NULL if it creates nothing. */
static const char *find_created(const char *statement, char name[65])
{
    const char *condition = strstr(statement, "IF NOT EXISTS holdfast_");

    if (condition == NULL || sscanf(condition, "IF NOT EXISTS %64[a-z0-9_]", name) != 1)
        return NULL;
    return strstr(condition, name);
}

/* Whether the statement creates one of these names, which white space separates. They may be NULL. */
static bool creates_one_of(const char *statement, const char *names)
{
    char created[65], name[65];

    if (names == NULL || find_created(statement, created) == NULL)
        return false;
    for (int used; sscanf(names, "%64s%n", name, &used) == 1; names += used)
        if (strcmp(name, created) == 0)
            return true;
    return false;
}

static struct script script_for(const struct request *request, const char *dialect)
{
    return (struct script){.has_delimiter = is_dialect(dialect, "mysql") && !request->no_delimiter};
}

static bool print_statement(const char *statement, void *arg)
{
    struct script *script = arg;

    if (script->has_delimiter && !script->has_begun)
        puts("DELIMITER //");
    script->has_begun = true;
    printf("%s%s\n\n", statement, script->has_delimiter ? " //" : ";");
    return true;
}

static int end_script(const struct script *script)
{
    if (script->has_delimiter)
        puts("DELIMITER ;");
    return CODE_OK;
}

static void print_unless_excepted(const char *statement, const char *except, struct script *script)
{
    if (!creates_one_of(statement, except))
        print_statement(statement, script);
}

static void print_step(const char *name, struct script *script)
{
    print_statement(hf_guard_statement("mysql", name), script);
}

/* Returns the next procedure that --replace replaces, from its name on, or NULL. *index begins at 0. */
static const char *next_replaced(const struct request *request, size_t *index, char name[65])
{
    for (const char *statement; request->replace && (statement = hf_guard_schema("mysql", (*index)++)) != NULL;)
        if (strstr(statement, "COMMENT 'revision ") != NULL && !creates_one_of(statement, request->except))
            return find_created(statement, name);
    return NULL;
}

static void print_replacement(const char *name, const char *definition, struct script *script)
{
    const char *step;

    for (size_t i = 0; (step = hf_guard_replacement(i)) != NULL; i++) {
        const char *word = strstr(step, "NAME") != NULL ? "NAME" : "DEFINITION", *at = strstr(step, word);

        if (at != NULL)
            printf("%.*s%s", (int)(at - step), step, word[0] == 'N' ? name : definition);
        print_statement(at != NULL ? at + strlen(word) : step, script);
    }
}

/*
 * The schema begins with the procedure that waits, and ends with a check. A script that leaves out what exists has no
 * need to wait. Replacing comes late. By then the account has proved that it may create procedures, those that a new
 * body calls exist, and so does one that an interrupted script has dropped.
 */
static void print_mysql_guards(const struct request *request, struct script *script)
{
    const char *definition;
    char        name[65];
    size_t      last;

    print_step("check_version", script);
    print_unless_excepted(hf_guard_schema("mysql", 0), request->except, script);
    if (request->except == NULL || request->replace) {
        print_step("await_guards", script);
        print_step("await_marks", script);
    }
    print_step("limit_wait", script);
    for (last = 1; hf_guard_schema("mysql", last + 1) != NULL; last++)
        print_unless_excepted(hf_guard_schema("mysql", last), request->except, script);
    print_step("restore_wait", script);
    for (size_t i = 0; (definition = next_replaced(request, &i, name)) != NULL;)
        print_replacement(name, definition, script);
    print_statement(hf_guard_schema("mysql", last), script);
}

static void print_take_over(int seconds, const char *dialect, struct script *script)
{
    char statement[64];

    snprintf(statement, sizeof statement,
             is_dialect(dialect, "mysql") ? "CALL holdfast_take_over(%d)"
                                          : "DO 'BEGIN PERFORM holdfast_take_over(%d); END'",
             seconds);
    print_statement(statement, script);
}

/* Drops each object of this type that the schema creates. */
static void print_drops(const char *type, const char *dialect, struct script *script)
{
    const char *sql;
    char        created[16], name[65], drop[128];

    for (size_t i = 0; (sql = hf_guard_schema(dialect, i)) != NULL; i++) {
        sql = strstr(sql, "CREATE ");
        if (sql == NULL || sscanf(sql, "CREATE %15s IF NOT EXISTS %64[a-z0-9_]", created, name) != 2 ||
            strcmp(created, type) != 0)
            continue;
        snprintf(drop, sizeof drop, "DROP %s IF EXISTS %s", created, name);
        print_statement(drop, script);
    }
}

static void print_drops_of_earlier_releases(struct script *script)
{
    const char *names = hf_guard_statement("mysql", "earlier_names");
    char        name[65];

    for (int used; sscanf(names, "%64s%n", name, &used) == 1; names += used) {
        fputs("DROP PROCEDURE IF EXISTS holdfast_", stdout);
        print_statement(name, script);
    }
}

static int print_uninstall(const struct request *request, const char *dialect)
{
    struct script script = script_for(request, dialect);

    if (request->except != NULL || request->take_over_s != 0 || hf_guard_schema(dialect, 0) == NULL)
        return log_usage("schema", "--uninstall is for mysql, postgresql and sqlite, without --except and --take-over");
    puts("-- WARNING: work that is done could run again after this script, because it deletes all marks.\n"
         "-- It removes the guards too, so a holder that has lost its lock can write again. Stop their users first.\n");
    if (is_dialect(dialect, "postgresql")) {
        print_statement(hf_guard_statement(dialect, "uninstall"), &script);
    } else if (is_dialect(dialect, "mysql")) {
        print_statement(hf_guard_statement(dialect, "limit_wait"), &script);
        print_statement(hf_guard_statement(dialect, "uninstall"), &script);
        print_statement("CALL holdfast_uninstall()", &script);
        print_statement("DROP PROCEDURE holdfast_uninstall", &script);
        print_drops("PROCEDURE", dialect, &script);
        print_drops_of_earlier_releases(&script);
        print_statement(hf_guard_statement(dialect, "restore_wait"), &script);
    } else {
        print_drops("TABLE", dialect, &script);
        print_drops("VIEW", dialect, &script);
    }
    return end_script(&script);
}

static int print_guards(const struct request *request, const char *dialect)
{
    const char   *guard = hf_guard_statement(dialect, "guard"), *statement;
    struct script script = script_for(request, dialect);

    if (guard == NULL)
        return log_usage("schema", "no guards for '%s'; one of: mysql, postgresql, sqlite, redis", dialect);
    if (request->take_over_s != 0 && !is_dialect(dialect, "mysql") && !is_dialect(dialect, "postgresql"))
        return log_usage("schema", "only mysql and postgresql have take-over");
    if (hf_guard_schema(dialect, 0) == NULL)
        puts(guard);
    else if (is_dialect(dialect, "mysql"))
        print_mysql_guards(request, &script);
    else
        for (size_t i = 0; (statement = hf_guard_schema(dialect, i)) != NULL; i++)
            print_statement(statement, &script);
    if (request->take_over_s != 0)
        print_take_over(request->take_over_s, dialect, &script);
    return end_script(&script);
}

static int print_replacing_guards(const struct request *request, const char *dialect)
{
    char name[65];

    if (is_dialect(dialect, "postgresql"))
        return log_usage("schema", "PostgreSQL needs no --replace, because each installation replaces its routines");
    if (!is_dialect(dialect, "mysql"))
        return log_usage("schema", "--replace is only for mysql and mariadb; '%s' has no procedures", dialect);
    if (next_replaced(request, &(size_t){0}, name) == NULL)
        return log_usage("schema", "--except leaves nothing to replace; take the outdated procedures out of its names");
    puts(cost_of_replacing);
    if (isatty(STDERR_FILENO))
        log_raw(cost_of_replacing);
    return print_guards(request, dialect);
}

/* URLs have two schemes for these. */
static const char *usual_name(const char *type)
{
    return strcmp(type, "postgres") == 0 ? "postgresql" : strcmp(type, "mariadb") == 0 ? "mysql" : type;
}

static int print_protection(const struct request *request, const char *dialect)
{
    struct script script = script_for(request, dialect);
    hf_error      err;

    if (is_dialect(dialect, "postgresql"))
        return log_usage("schema", "PostgreSQL needs no script; send SELECT holdfast_protect('TABLE') to it");
    if (!is_dialect(dialect, "mysql"))
        return log_usage("schema", "no protected tables for '%s'; --protect is for mysql and mariadb", dialect);
    int status = hf_guard_triggers(&request->rule, print_statement, &script, &err);
    if (status == HF_EINVALID)
        return log_usage("schema", "%s", err.text);
    return status == HF_OK ? end_script(&script) : log_error(&err);
}

static int print_request(const struct request *request, const char *dialect)
{
    if (request->except != NULL && !(request->guards && is_dialect(dialect, "mysql")))
        return log_usage("schema", "--except is only for --guards mysql");
    if ((request->take_over_s != 0 || request->uninstall || request->replace) && !request->guards)
        return log_usage("schema", "--take-over, --replace and --uninstall need --guards");
    if (request->replace && request->uninstall)
        return log_usage("schema", "--replace and --uninstall exclude each other");
    if (request->rule.table != NULL && request->guards)
        return log_usage("schema", "--guards and --protect each need a call of their own");
    if (request->rule.table != NULL)
        return print_protection(request, dialect);
    if (request->has_details)
        return log_usage("schema", "--lock, --column, --operations and --mode need --protect TABLE");
    if (request->uninstall)
        return print_uninstall(request, dialect);
    if (request->replace)
        return print_replacing_guards(request, dialect);
    return request->guards ? print_guards(request, dialect) : print_store(usual_name(dialect));
}

/* The lists of several --operations add up. */
static int take_operations(struct request *request)
{
    char *all;

    if (asprintf(&all, "%s,%s", request->operations != NULL ? request->operations : "", optarg) < 0)
        return log_errno("schema");
    free(request->operations);
    request->rule.operations = request->operations = all;
    return -1;
}

static int take_once(const char **value, const char *option)
{
    if (*value != NULL)
        return log_usage("schema", "%s may be given only once", option);
    *value = optarg;
    return -1;
}

static int take_silence(struct request *request)
{
    int64_t silence_ms;

    if (!duration_parse(optarg, &silence_ms) || silence_ms < 1000 || silence_ms > SILENCE_MAX_MS ||
        silence_ms % 1000 != 0)
        return log_usage("schema", "--take-over takes whole seconds from 1s to 1d, such as 30s, not '%s'", optarg);
    request->take_over_s = (int)(silence_ms / 1000);
    return -1;
}

static int take_option(struct request *request, int option)
{
    request->has_details |= strchr("lcom", option) != NULL;
    switch (option) {
    case 'g':
        request->guards = true;
        return -1;
    case 't':
        return take_silence(request);
    case 'u':
        request->uninstall = true;
        return -1;
    case 'r':
        request->replace = true;
        return -1;
    case 'e':
        return take_once(&request->except, "--except");
    case 'n':
        request->no_delimiter = true;
        return -1;
    case 'p':
        return take_once(&request->rule.table, "--protect");
    case 'l':
        return take_once(&request->rule.lock, "--lock");
    case 'c':
        request->columns[request->column_count++] = optarg;
        return -1;
    case 'o':
        return take_operations(request);
    case 'm':
        request->rule.mode = optarg;
        return -1;
    case 'h':
        help_schema();
        return CODE_OK;
    default:
        return log_help_hint("schema");
    }
}

static int parse(struct request *request, int argc, char **argv)
{
    static const struct option options[] = {
        {"guards", no_argument, NULL, 'g'},
        {"take-over", required_argument, NULL, 't'},
        {"uninstall", no_argument, NULL, 'u'},
        {"replace", no_argument, NULL, 'r'},
        {"except", required_argument, NULL, 'e'},
        {"no-delimiter", no_argument, NULL, 'n'},
        {"protect", required_argument, NULL, 'p'},
        {"lock", required_argument, NULL, 'l'},
        {"column", required_argument, NULL, 'c'},
        {"operations", required_argument, NULL, 'o'},
        {"mode", required_argument, NULL, 'm'},
        {"help", no_argument, NULL, 'h'},
        {0},
    };

    for (int option; (option = option_next(argc, argv, "h", options)) != -1;) {
        int code = take_option(request, option);

        if (code >= 0)
            return code;
    }
    if (argc - optind == 1)
        return -1;
    if (request->rule.table != NULL)
        return log_usage("schema", "expected one table and its dialect, as in: --protect account mysql");
    return log_usage("schema", "expected one store type: mysql, postgresql or sqlite");
}

int schema_main(int argc, char **argv)
{
    struct request request = {.columns = calloc((size_t)argc, sizeof(const char *))};
    int            code;

    if (request.columns == NULL)
        return log_errno("schema");
    request.rule = (hf_rule){.size = sizeof(hf_rule), .columns = request.columns};
    code = parse(&request, argc, argv);
    if (code < 0)
        code = print_request(&request, argv[optind]);
    free(request.columns);
    free(request.operations);
    return code;
}
