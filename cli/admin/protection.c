/* SPDX-License-Identifier: MIT */
#include "admin/protection.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "common/hash.h"

/* A trigger's name has at most 64 characters. 16 are its prefix, and a shortened name ends with 17 for a hash. */
enum { WHOLE_NAME_MAX = 48, SHORT_NAME_MAX = 31 };

const char *const operation_names[OPERATION_COUNT] = {"INSERT", "UPDATE", "DELETE"};

static const char *const trigger_prefixes[OPERATION_COUNT] = {"holdfast_insert_", "holdfast_update_",
                                                              "holdfast_delete_"};

/* MySQL discards a trigger's warnings. Each connection has its own rows here, so that no writer waits for another. */
static const char warnings_table[] = "CREATE TABLE IF NOT EXISTS holdfast_warnings (\n"
                                     "    noticed_at    DATETIME NOT NULL,\n"
                                     "    connection_id BIGINT UNSIGNED NOT NULL,\n"
                                     "    table_name    VARCHAR(64) NOT NULL,\n"
                                     "    operation     CHAR(6) NOT NULL,\n"
                                     "    user_name     TEXT NOT NULL,\n"
                                     "    needed        TEXT NOT NULL,\n"
                                     "    writes        BIGINT NOT NULL,\n"
                                     "    PRIMARY KEY (noticed_at, connection_id, table_name, operation)\n"
                                     ") ENGINE = InnoDB CHARACTER SET utf8mb4 //\n";

static bool checks(const struct protection *protection, enum operation operation)
{
    return protection->operations == 0 || (protection->operations & 1U << operation) != 0;
}

/* The length of the quoted text, the word or the other character with which `sql` begins. */
static size_t token_length(const char *sql)
{
    size_t length = 0;

    if (strchr("'\"`", *sql) == NULL) {
        while (isalnum((unsigned char)sql[length]) || sql[length] == '_')
            length++;
        return length > 0 ? length : 1;
    }
    for (length = 1; sql[length] != '\0' && sql[length] != *sql; length++)
        if (sql[length] == '\\' && *sql != '`' && sql[length + 1] != '\0')
            length++;
    return length + (sql[length] != '\0');
}

static bool has_operator(const char *sql, const char *symbol)
{
    for (; *sql != '\0'; sql += token_length(sql))
        if (strncmp(sql, symbol, strlen(symbol)) == 0)
            return true;
    return false;
}

const char *protection_fault(const struct protection *protection)
{
    const char *lock = protection->lock;

    if (*protection->table == '\0')
        return "--protect needs the name of a table";
    if (lock != NULL && has_operator(lock, "||"))
        return "on MySQL, || means OR; write --lock \"CONCAT('account:', ROW.id)\"";
    if (lock != NULL && (*lock == '\0' || has_operator(lock, ":")))
        return "--lock takes an SQL expression, such as \"CONCAT('account:', ROW.id)\"";
    if (protection->column_count > 0 && !checks(protection, OPERATION_UPDATE))
        return "--column limits the check of updates, so --operations must include update";
    return NULL;
}

static void print_name_part(const char *name)
{
    for (; *name != '\0'; name++) {
        if (*name == '`')
            putchar('`');
        putchar(*name);
    }
}

static void print_name(const char *before, const char *name, const char *after)
{
    printf("%s`", before);
    print_name_part(name);
    printf("`%s", after);
}

/* The meaning of a backslash depends on sql_mode, so a text that would need an escape is hexadecimal. */
static void print_text(const char *text)
{
    if (strpbrk(text, "'\\") == NULL) {
        printf("_utf8mb4'%s'", text);
        return;
    }
    fputs("_utf8mb4 0x", stdout);
    for (; *text != '\0'; text++)
        printf("%02x", (unsigned char)*text);
}

static const char *trigger_suffix(const char *table, char shortened[WHOLE_NAME_MAX + 1])
{
    int length = SHORT_NAME_MAX;

    if (strlen(table) <= WHOLE_NAME_MAX)
        return table;
    while (length > 0 && ((unsigned char)table[length] & 0xC0) == 0x80) /* within a character of UTF-8 */
        length--;
    snprintf(shortened, WHOLE_NAME_MAX + 1, "%.*s_%016" PRIx64, length, table, fnv1a(table));
    return shortened;
}

static void print_trigger_name(const char *table, enum operation operation)
{
    char shortened[WHOLE_NAME_MAX + 1];

    printf("`%s", trigger_prefixes[operation]);
    print_name_part(trigger_suffix(table, shortened));
    putchar('`');
}

/* Prints the bytes of a row's lock name, as a client hashes them. `row` takes the place of ROW. */
static void print_lock(const char *before, const char *lock, const char *row, const char *after)
{
    printf("%sCAST(CONVERT((", before);
    for (; *lock != '\0'; lock += token_length(lock)) {
        if (strncasecmp(lock, "ROW.", strlen("ROW.")) == 0)
            fputs(row, stdout);
        else
            printf("%.*s", (int)token_length(lock), lock);
    }
    printf(") USING utf8mb4) AS BINARY)%s", after);
}

static void print_is_held(const char *lock, const char *row)
{
    print_lock("LOCATE(CAST(LEFT(SHA2(", lock, row, ", 256), 32) AS BINARY), @holdfast_passed) > 0");
}

static void print_is_same_lock(const char *lock)
{
    print_lock("", lock, "OLD", " <=> ");
    print_lock("", lock, "NEW", "");
}

/* A collation may take two texts for equal, and two floats may have one text. So both comparisons are needed. */
static void print_is_unchanged(const struct protection *protection)
{
    for (size_t i = 0; i < protection->column_count; i++) {
        const char *column = protection->columns[i];

        print_name(i == 0 ? "OLD." : "\n    AND OLD.", column, " <=> ");
        print_name("NEW.", column, " AND ");
        print_name("CAST(OLD.", column, " AS BINARY) <=> ");
        print_name("CAST(NEW.", column, " AS BINARY)");
    }
    if (protection->lock != NULL) {
        fputs("\n    AND ", stdout);
        print_is_same_lock(protection->lock);
    }
}

static void print_has_passed(const char *lock, enum operation operation)
{
    if (lock == NULL) {
        fputs("@holdfast_passed IS NOT NULL", stdout);
        return;
    }
    print_is_held(lock, "OLD");
    if (operation == OPERATION_UPDATE) {
        fputs("\n    AND (", stdout);
        print_is_same_lock(lock);
        fputs("\n         OR ", stdout);
        print_is_held(lock, "NEW");
        putchar(')');
    }
}

/* Prints the words for what a refused write lacks. */
static void print_needed(const char *lock, enum operation operation)
{
    if (lock == NULL) {
        fputs("'a lock or a key'", stdout);
        return;
    }
    fputs("CONCAT('the lock ', QUOTE(CONVERT(", stdout);
    if (operation == OPERATION_UPDATE) {
        fputs("\n        IF(", stdout);
        print_is_held(lock, "OLD");
        print_lock(",\n           ", lock, "NEW", ",");
        print_lock("\n           ", lock, "OLD", ")");
    } else {
        print_lock("", lock, "OLD", "");
    }
    fputs(" USING utf8mb4)))", stdout);
}

/* MySQL allows a message 128 characters. */
static void print_refusal(const char *table, enum operation operation)
{
    printf("    SET message = CONCAT('holdfast LK012: %s of ', LEFT(", operation_names[operation]);
    print_text(table);
    puts(", GREATEST(24, 62 - CHAR_LENGTH(message))), ' needs ', message);\n"
         "    SET message = CONCAT(LEFT(message, 95), '; write in a Holdfast transaction');\n"
         "    SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = message, MYSQL_ERRNO = 31012;");
}

static void print_warning(const char *table, enum operation operation)
{
    fputs("    INSERT INTO holdfast_warnings VALUES (UTC_TIMESTAMP(), CONNECTION_ID(), ", stdout);
    print_text(table);
    printf(", '%s', USER(), message, 1)\n    ON DUPLICATE KEY UPDATE writes = writes + 1;\n",
           operation_names[operation]);
}

/* The trigger reads no table, so it cannot deadlock. It runs after the write, and sees what other triggers changed. */
static void print_trigger(const struct protection *protection, enum operation operation)
{
    const char *lock = operation == OPERATION_INSERT ? NULL : protection->lock;

    fputs("CREATE TRIGGER ", stdout);
    print_trigger_name(protection->table, operation);
    printf(" AFTER %s", operation_names[operation]);
    print_name(" ON ", protection->table, " FOR EACH ROW BEGIN\nIF (");
    if (operation == OPERATION_UPDATE && protection->column_count > 0) {
        print_is_unchanged(protection);
        fputs("\n    OR ", stdout);
    }
    print_has_passed(lock, operation);
    fputs("\n    OR UNIX_TIMESTAMP() < @holdfast_bypass_until) IS NOT TRUE\n"
          "THEN BEGIN\n"
          "    DECLARE message VARCHAR(255) CHARACTER SET utf8mb4;\n"
          "    SET message = LEFT(",
          stdout);
    print_needed(lock, operation);
    puts(", 160);");
    (protection->mode == PROTECTION_WARN ? print_warning : print_refusal)(protection->table, operation);
    puts("END; END IF;\nEND //");
}

/* An unsuitable table, an unknown column or a wrong expression fails here, before the old triggers are dropped. */
static void print_trial(const struct protection *protection)
{
    char shortened[WHOLE_NAME_MAX + 1];

    fputs("CALL holdfast_check_table(", stdout);
    print_text(protection->table);
    fputs(", ", stdout);
    print_text(trigger_suffix(protection->table, shortened));
    fputs(") //\nDO (SELECT 1", stdout);
    for (size_t i = 0; i < protection->column_count; i++)
        print_name(" + LENGTH(`ROW`.", protection->columns[i], ")");
    print_name(" FROM ", protection->table, " AS `ROW` WHERE FALSE) //\n");
    if (protection->lock != NULL) {
        /* The second copy of the table makes a column without ROW ambiguous. A trigger would fail at each write. */
        print_lock("DO (SELECT ", protection->lock, "`ROW`", "");
        print_name(" FROM ", protection->table, " AS `ROW`");
        print_name(", ", protection->table, " AS holdfast_copy WHERE FALSE) //\n");
    }
}

void protection_print(const struct protection *protection)
{
    puts("DELIMITER //\n"
         "SET @holdfast_client = @@character_set_client, @holdfast_collation = @@collation_connection //\n"
         "SET character_set_client = utf8mb4, character_set_connection = utf8mb4 //");
    print_trial(protection);
    if (protection->mode == PROTECTION_WARN)
        fputs(warnings_table, stdout);
    print_name("LOCK TABLES ", protection->table, " WRITE //\n"); /* or a write would pass between DROP and CREATE */
    for (enum operation operation = 0; operation < OPERATION_COUNT; operation++) {
        fputs("\nDROP TRIGGER IF EXISTS ", stdout);
        print_trigger_name(protection->table, operation);
        puts(" //");
        if (protection->mode != PROTECTION_OFF && checks(protection, operation))
            print_trigger(protection, operation);
    }
    puts("\nUNLOCK TABLES //\n"
         "SET character_set_client = @holdfast_client, collation_connection = @holdfast_collation //\n"
         "DELIMITER ;");
}
