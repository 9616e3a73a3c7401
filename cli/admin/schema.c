/* SPDX-License-Identifier: MIT */
/* `holdfast schema`: prints the SQL that creates a store's tables, for sites where applications may not run DDL. */
#include <stdio.h>
#include <string.h>

#include <holdfast.h>

#include "common/exit.h"
#include "common/help.h"
#include "common/log.h"
#include "common/subcommands.h"

int schema_main(int argc, char **argv)
{
    const char *schema;

    if (argc == 2 && (strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "-h") == 0)) {
        help_schema();
        return CODE_OK;
    }
    if (argc != 2)
        return log_usage("schema", "expected one store type: mysql, postgresql or sqlite");
    schema = hf_schema(argv[1]);
    if (schema == NULL) {
        log_message("no schema for store '%s' in this build; stores: %s", argv[1], hf_schemes());
        return CODE_STORE;
    }
    fputs(schema, stdout);
    return CODE_OK;
}
