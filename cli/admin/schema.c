/* SPDX-License-Identifier: MIT */
/* `holdfast schema`: prints the SQL that creates a store's tables, the guards, or a table's protection. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include <holdfast/guard.h>

#include "admin/protection.h"
#include "common/exit.h"
#include "common/help.h"
#include "common/log.h"
#include "common/option.h"
#include "common/subcommands.h"

struct request {
    bool              guards;
    const char       *except;      /* the names that exist already, or NULL */
    bool              has_details; /* an option that belongs to --protect was given */
    struct protection protection;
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

/* Whether the statement creates one of these names, which white space separates. */
static bool creates_one_of(const char *statement, const char *names)
{
    const char *condition = strstr(statement, "IF NOT EXISTS holdfast_");
    char        created[65], name[65];

    if (condition == NULL || sscanf(condition, "IF NOT EXISTS %64[a-z0-9_]", created) != 1)
        return false;
    for (int used; sscanf(names, "%64s%n", name, &used) == 1; names += used)
        if (strcmp(name, created) == 0)
            return true;
    return false;
}

static void print_statements(const char *dialect, const char *except, const char *delimiter)
{
    const char *statement;

    for (size_t i = 0; (statement = hf_guard_schema(dialect, i)) != NULL; i++)
        if (except == NULL || !creates_one_of(statement, except))
            printf("%s%s\n\n", statement, delimiter);
}

static int print_guards(const char *dialect, const char *except)
{
    const char *guard = hf_guard_statement(dialect, "guard");

    if (guard == NULL)
        return log_usage("schema", "no guards for '%s'; one of: mysql, postgresql, sqlite, redis", dialect);
    if (hf_guard_schema(dialect, 0) == NULL) {
        puts(guard);
    } else if (is_dialect(dialect, "mysql")) {
        puts("DELIMITER //"); /* its shell would end a procedure at the first semicolon */
        print_statements(dialect, except, " //");
        puts("DELIMITER ;");
    } else {
        print_statements(dialect, NULL, ";");
    }
    return CODE_OK;
}

/* URLs have two schemes for these. */
static const char *usual_name(const char *type)
{
    return strcmp(type, "postgres") == 0 ? "postgresql" : strcmp(type, "mariadb") == 0 ? "mysql" : type;
}

static int print_protection(const struct protection *protection, const char *dialect)
{
    const char *fault = protection_fault(protection);

    if (is_dialect(dialect, "postgresql"))
        return log_usage("schema", "PostgreSQL needs no script; send SELECT holdfast_protect('TABLE') to it");
    if (!is_dialect(dialect, "mysql"))
        return log_usage("schema", "no protected tables for '%s'; --protect is for mysql and mariadb", dialect);
    if (fault != NULL)
        return log_usage("schema", "%s", fault);
    protection_print(protection);
    return CODE_OK;
}

static int print_request(const struct request *request, const char *dialect)
{
    if (request->except != NULL && !(request->guards && is_dialect(dialect, "mysql")))
        return log_usage("schema", "--except is only for --guards mysql");
    if (request->protection.table != NULL && request->guards)
        return log_usage("schema", "--guards and --protect each need a call of their own");
    if (request->protection.table != NULL)
        return print_protection(&request->protection, dialect);
    if (request->has_details)
        return log_usage("schema", "--lock, --column, --operations and --mode need --protect TABLE");
    return request->guards ? print_guards(dialect, request->except) : print_store(usual_name(dialect));
}

/* Returns the word's index, or -1. */
static int find_word(const char *word, const char *const *words, int count)
{
    for (int i = 0; i < count; i++)
        if (strcasecmp(word, words[i]) == 0)
            return i;
    return -1;
}

static int take_operations(struct protection *protection, char *list)
{
    char *rest;

    for (const char *word = strtok_r(list, ", ", &rest); word != NULL; word = strtok_r(NULL, ", ", &rest)) {
        int operation = find_word(word, operation_names, OPERATION_COUNT);

        if (operation < 0)
            return log_usage("schema", "--operations takes insert, update and delete, but not '%s'", word);
        protection->operations |= 1U << operation;
    }
    return protection->operations != 0 ? -1 : log_usage("schema", "--operations needs insert, update or delete");
}

static int take_mode(struct protection *protection, const char *word)
{
    static const char *const modes[PROTECTION_MODE_COUNT] = {"refuse", "warn", "off"};
    int                      mode = find_word(word, modes, PROTECTION_MODE_COUNT);

    if (mode < 0)
        return log_usage("schema", "--mode is refuse, warn or off, but not '%s'", word);
    protection->mode = (enum protection_mode)mode;
    return -1;
}

static int take_once(const char **value, const char *option)
{
    if (*value != NULL)
        return log_usage("schema", "%s may be given only once", option);
    *value = optarg;
    return -1;
}

static int take_option(struct request *request, int option)
{
    struct protection *protection = &request->protection;

    request->has_details |= option != 'g' && option != 'e' && option != 'p';
    switch (option) {
    case 'g':
        request->guards = true;
        return -1;
    case 'e':
        return take_once(&request->except, "--except");
    case 'p':
        return take_once(&protection->table, "--protect");
    case 'l':
        return take_once(&protection->lock, "--lock");
    case 'c':
        protection->columns[protection->column_count++] = optarg;
        return -1;
    case 'o':
        return take_operations(protection, optarg);
    case 'm':
        return take_mode(protection, optarg);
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
        {"except", required_argument, NULL, 'e'},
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
    if (request->protection.table != NULL)
        return log_usage("schema", "expected one table and its dialect, as in: --protect account mysql");
    return log_usage("schema", "expected one store type: mysql, postgresql or sqlite");
}

int schema_main(int argc, char **argv)
{
    struct request request = {.protection.columns = calloc((size_t)argc, sizeof(const char *))};
    int            code;

    if (request.protection.columns == NULL)
        return log_errno("schema");
    code = parse(&request, argc, argv);
    if (code < 0)
        code = print_request(&request, argv[optind]);
    free(request.protection.columns);
    return code;
}
