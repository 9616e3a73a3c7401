/* SPDX-License-Identifier: MIT */
/* `holdfast schema`: prints the SQL that creates a store's tables, or the guards in the user's own database. */
#include <getopt.h>
#include <stdio.h>
#include <string.h>

#include <holdfast/guard.h>

#include "common/exit.h"
#include "common/help.h"
#include "common/log.h"
#include "common/subcommands.h"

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

static void print_statements(const char *dialect, const char *delimiter)
{
    const char *statement;

    for (size_t i = 0; (statement = hf_guard_schema(dialect, i)) != NULL; i++)
        printf("%s%s\n\n", statement, delimiter);
}

static int print_guards(const char *dialect)
{
    const char *guard = hf_guard_statement(dialect, "guard");

    if (guard == NULL)
        return log_usage("schema", "no guards for '%s'; one of: mysql, postgresql, sqlite, redis", dialect);
    if (hf_guard_schema(dialect, 0) == NULL) {
        puts(guard);
    } else if (strcmp(guard, hf_guard_statement("mysql", "guard")) == 0) {
        puts("DELIMITER //"); /* its shell would end a procedure at the first semicolon */
        print_statements(dialect, " //");
        puts("DELIMITER ;");
    } else {
        print_statements(dialect, ";");
    }
    return CODE_OK;
}

/* URLs have two schemes for these. */
static const char *usual_name(const char *type)
{
    return strcmp(type, "postgres") == 0 ? "postgresql" : strcmp(type, "mariadb") == 0 ? "mysql" : type;
}

int schema_main(int argc, char **argv)
{
    static const struct option options[] = {{"guards", no_argument, NULL, 'g'}, {"help", no_argument, NULL, 'h'}, {0}};
    bool                       guards = false;

    for (int option; (option = getopt_long(argc, argv, "h", options, NULL)) != -1;) {
        if (option == 'h') {
            help_schema();
            return CODE_OK;
        }
        if (option != 'g')
            return log_help_hint("schema");
        guards = true;
    }
    if (argc - optind != 1)
        return log_usage("schema", "expected one store type: mysql, postgresql or sqlite");
    return guards ? print_guards(argv[optind]) : print_store(usual_name(argv[optind]));
}
