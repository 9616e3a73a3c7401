/* SPDX-License-Identifier: MIT */
/* hf_guard_triggers(): the statements that protect a table on MySQL, where no routine can create a trigger. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/buffer.h"
#include "base/error.h"
#include "base/hex.h"
#include "guards/rule.h"

#define IS_BYPASSED "UNIX_TIMESTAMP() < @holdfast_bypass_until"
#define THEN_DECLARE_MESSAGE "THEN BEGIN\n    DECLARE message VARCHAR(255) CHARACTER SET utf8mb4;\n"
#define SIGNAL_MESSAGE "    SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = message, MYSQL_ERRNO = 31012;\n"

/* A trigger's name has at most 64 characters. 16 are its prefix, and a shortened name ends with 17 for a hash. */
enum { WHOLE_NAME_MAX = 48, SHORT_NAME_MAX = 31 };

enum { INDEX_PARTS = 16 };

static const char *const operation_names[HF__OPERATIONS] = {"INSERT", "UPDATE", "DELETE"};

static const char *const trigger_prefixes[HF__OPERATIONS] = {"holdfast_insert_", "holdfast_update_",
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
                                     ") ENGINE = InnoDB CHARACTER SET utf8mb4";

static const char *row_of(hf__operation operation)
{
    return operation == HF__INSERT ? "NEW" : "OLD";
}

static void put(hf__buffer *sql, const char *text)
{
    hf__buffer_add(sql, text, strlen(text));
}

/* A NUL follows each statement in the buffer. */
static void end_statement(hf__buffer *sql, const char *text)
{
    hf__buffer_add(sql, text, strlen(text) + 1);
}

static void put_name_part(hf__buffer *sql, const char *name)
{
    for (; *name != '\0'; name++) {
        if (*name == '`')
            put(sql, "`");
        hf__buffer_add(sql, name, 1);
    }
}

static void put_name(hf__buffer *sql, const char *before, const char *name, const char *after)
{
    hf__buffer_print(sql, "%s`", before);
    put_name_part(sql, name);
    hf__buffer_print(sql, "`%s", after);
}

/* The meaning of a backslash depends on sql_mode, so a text that would need an escape is hexadecimal. */
static void put_text(hf__buffer *sql, const char *text)
{
    if (strpbrk(text, "'\\") == NULL) {
        hf__buffer_print(sql, "_utf8mb4'%s'", text);
        return;
    }
    put(sql, "_utf8mb4 0x");
    hf__hex_add(sql, text, strlen(text));
}

/* FNV-1a. The names of stored triggers depend on it. */
static uint64_t hash_of(const char *table)
{
    uint64_t hash = UINT64_C(0xcbf29ce484222325);

    while (*table != '\0')
        hash = (hash ^ (unsigned char)*table++) * UINT64_C(0x100000001b3);
    return hash;
}

static const char *trigger_suffix(const char *table, char shortened[WHOLE_NAME_MAX + 1])
{
    int length = SHORT_NAME_MAX;

    if (strlen(table) <= WHOLE_NAME_MAX)
        return table;
    while (length > 0 && ((unsigned char)table[length] & 0xC0) == 0x80) /* within a character of UTF-8 */
        length--;
    snprintf(shortened, WHOLE_NAME_MAX + 1, "%.*s_%016" PRIx64, length, table, hash_of(table));
    return shortened;
}

static void put_trigger_name(hf__buffer *sql, const char *table, hf__operation operation)
{
    char shortened[WHOLE_NAME_MAX + 1];

    hf__buffer_print(sql, "`%s", trigger_prefixes[operation]);
    put_name_part(sql, trigger_suffix(table, shortened));
    put(sql, "`");
}

/* Adds the bytes of a row's lock name, as a client hashes them. `row` takes the place of ROW. */
static void put_lock(hf__buffer *sql, const char *before, const char *lock, const char *row, const char *after)
{
    hf__buffer_print(sql, "%sCAST(CONVERT((", before);
    for (; *lock != '\0'; lock += hf__token_length(lock)) {
        if (strncasecmp(lock, "ROW.", strlen("ROW.")) == 0)
            put(sql, row);
        else
            hf__buffer_print(sql, "%.*s", (int)hf__token_length(lock), lock);
    }
    hf__buffer_print(sql, ") USING utf8mb4) AS BINARY)%s", after);
}

static void put_is_held(hf__buffer *sql, const char *lock, const char *row)
{
    put_lock(sql, "LOCATE(CAST(LEFT(SHA2(", lock, row, ", 256), 32) AS BINARY), @holdfast_passed) > 0");
}

/* mysql/schema/permission.sql keeps the index. */
static void put_is_indexed(hf__buffer *sql, const char *lock, const char *row)
{
    put_lock(sql, "    SET holdfast_digest = LEFT(SHA2(", lock, row, ", 256), 32);\n");
    put(sql, "    IF LOCATE(UNHEX(holdfast_digest), ELT(CONV(LEFT(holdfast_digest, 1), 16, 10) + 1");
    for (unsigned digit = 0; digit < INDEX_PARTS; digit++)
        hf__buffer_print(sql, ",%s@holdfast_index_%x", digit % 4 == 0 ? "\n        " : " ", digit);
    put(sql, ")) > 0");
}

static void put_is_same_lock(hf__buffer *sql, const char *lock)
{
    put_lock(sql, "", lock, "OLD", " <=> ");
    put_lock(sql, "", lock, "NEW", "");
}

/* A collation may take two texts for equal, and two floats may have one text. So both comparisons are needed. */
static void put_is_unchanged(hf__buffer *sql, const hf__rule *rule)
{
    for (size_t i = 0; i < rule->column_count; i++) {
        const char *column = rule->columns[i];

        put_name(sql, i == 0 ? "OLD." : "\n    AND OLD.", column, " <=> ");
        put_name(sql, "NEW.", column, " AND ");
        put_name(sql, "CAST(OLD.", column, " AS BINARY) <=> ");
        put_name(sql, "CAST(NEW.", column, " AS BINARY)");
    }
    if (rule->lock != NULL) {
        put(sql, "\n    AND ");
        put_is_same_lock(sql, rule->lock);
    }
}

static void put_has_passed(hf__buffer *sql, const char *lock, hf__operation operation)
{
    if (lock == NULL) {
        put(sql, "@holdfast_passed IS NOT NULL");
        return;
    }
    put_is_held(sql, lock, row_of(operation));
    if (operation == HF__UPDATE) {
        put(sql, "\n    AND (");
        put_is_same_lock(sql, lock);
        put(sql, "\n         OR ");
        put_is_held(sql, lock, "NEW");
        put(sql, ")");
    }
}

/* Adds the words for what a refused write lacks. */
static void put_needed(hf__buffer *sql, const char *lock, hf__operation operation)
{
    if (lock == NULL) {
        put(sql, "'a lock or a key'");
        return;
    }
    put(sql, "CONCAT('the lock ', QUOTE(CONVERT(");
    if (operation == HF__UPDATE) {
        put(sql, "\n        IF(");
        put_is_held(sql, lock, "OLD");
        put_lock(sql, ",\n           ", lock, "NEW", ",");
        put_lock(sql, "\n           ", lock, "OLD", ")");
    } else {
        put_lock(sql, "", lock, row_of(operation), "");
    }
    put(sql, " USING utf8mb4)))");
}

/* MySQL allows a message 128 characters. */
static void put_refusal(hf__buffer *sql, const char *table, hf__operation operation)
{
    hf__buffer_print(sql, "    SET message = CONCAT('holdfast LK012: %s of ', LEFT(", operation_names[operation]);
    put_text(sql, table);
    put(sql, ", GREATEST(24, 62 - CHAR_LENGTH(message))), ' needs ', message);\n"
             "    SET message = CONCAT(LEFT(message, 95), '; write in a Holdfast transaction');\n" SIGNAL_MESSAGE);
}

static void put_warning(hf__buffer *sql, const char *table, hf__operation operation)
{
    put(sql, "    INSERT INTO holdfast_warnings VALUES (UTC_TIMESTAMP(), CONNECTION_ID(), ");
    put_text(sql, table);
    hf__buffer_print(sql, ", '%s', USER(), message, 1)\n    ON DUPLICATE KEY UPDATE writes = writes + 1;\n",
                     operation_names[operation]);
}

/* The server lets a migration rename or drop a column that a trigger uses. Its own error would name no remedy. */
static void put_lost_column_handler(hf__buffer *sql, const hf__rule *rule, hf__operation operation)
{
    put(sql, "DECLARE EXIT HANDLER FOR 1054 BEGIN IF (" IS_BYPASSED ") IS NOT TRUE\n" THEN_DECLARE_MESSAGE
             "    SET message = CONCAT('holdfast LK012: the rule of ', LEFT(");
    put_text(sql, rule->table);
    put(sql, ", 31),\n        ' is broken: a column was renamed or dropped; protect the table again');\n");
    if (rule->mode == HF__RULE_WARN)
        put_warning(sql, rule->table, operation);
    else
        put(sql, SIGNAL_MESSAGE);
    put(sql, "END; END IF; END;\n");
}

/* The label lists the rule's operations, so that a missing trigger can be noticed. Clients would strip a comment. */
static void put_label(hf__buffer *sql, const char *before, const hf__rule *rule, const char *after)
{
    hf__buffer_print(sql, "%schecks_", before);
    for (hf__operation operation = 0; operation < HF__OPERATIONS; operation++)
        if (rule->checks[operation])
            hf__buffer_add(sql, operation_names[operation], 1);
    put(sql, after);
}

/* Lets a row pass whose lock is in the index. Any use of @holdfast_passed as a text would copy that whole list, so this
 * reads it as a number to see whether it is NULL. A server that objects to that, with 1292, does without the index. */
static void put_shortcut(hf__buffer *sql, const hf__rule *rule, hf__operation operation)
{
    put(sql, "IF @holdfast_is_indexed THEN BEGIN\n"
             "    DECLARE holdfast_digest CHAR(32) CHARACTER SET ascii;\n"
             "    DECLARE EXIT HANDLER FOR 1292 BEGIN END;\n");
    put_is_indexed(sql, rule->lock, row_of(operation));
    put(sql, " AND LEFT('-', @holdfast_passed) IS NOT NULL");
    if (operation == HF__UPDATE) {
        put(sql, "\n        AND ");
        put_is_same_lock(sql, rule->lock);
    }
    put_label(sql, "\n    THEN LEAVE ", rule, "; END IF;\nEND; END IF;\n");
}

/* The trigger reads no table, so it cannot deadlock. It runs after the write, and sees what other triggers changed. */
static void put_trigger(hf__buffer *sql, const hf__rule *rule, hf__operation operation)
{
    const char *lock = operation != HF__INSERT || rule->locks_inserts ? rule->lock : NULL;
    bool        watches_columns = operation == HF__UPDATE && rule->column_count > 0;

    put(sql, "CREATE TRIGGER ");
    put_trigger_name(sql, rule->table, operation);
    hf__buffer_print(sql, " AFTER %s", operation_names[operation]);
    put_name(sql, " ON ", rule->table, " FOR EACH ROW ");
    put_label(sql, "", rule, ": BEGIN\n");
    if (lock != NULL || watches_columns)
        put_lost_column_handler(sql, rule, operation);
    if (lock != NULL)
        put_shortcut(sql, rule, operation);
    put(sql, "IF (");
    if (watches_columns) {
        put_is_unchanged(sql, rule);
        put(sql, "\n    OR ");
    }
    put_has_passed(sql, lock, operation);
    put(sql, "\n    OR " IS_BYPASSED ") IS NOT TRUE\n" THEN_DECLARE_MESSAGE "    SET message = LEFT(");
    put_needed(sql, lock, operation);
    put(sql, ", 160);\n");
    (rule->mode == HF__RULE_WARN ? put_warning : put_refusal)(sql, rule->table, operation);
    end_statement(sql, "END; END IF;\nEND");
}

/* An unsuitable table, an unknown column or a wrong expression fails here, before the old triggers are dropped. */
static void put_trial(hf__buffer *sql, const hf__rule *rule)
{
    char shortened[WHOLE_NAME_MAX + 1];

    put(sql, "CALL holdfast_check_table(");
    put_text(sql, rule->table);
    put(sql, ", ");
    put_text(sql, trigger_suffix(rule->table, shortened));
    end_statement(sql, ")");
    put(sql, "DO (SELECT 1");
    for (size_t i = 0; i < rule->column_count; i++)
        put_name(sql, " + LENGTH(`ROW`.", rule->columns[i], ")");
    put_name(sql, " FROM ", rule->table, " AS `ROW`");
    end_statement(sql, " WHERE FALSE)");
    if (rule->lock != NULL) {
        /* The second copy of the table makes a column without ROW ambiguous. A trigger would fail at each write. */
        put_lock(sql, "DO (SELECT ", rule->lock, "`ROW`", "");
        put_name(sql, " FROM ", rule->table, " AS `ROW`");
        put_name(sql, ", ", rule->table, " AS holdfast_copy");
        end_statement(sql, " WHERE FALSE)");
    }
}

static void put_wait(hf__buffer *sql, const char *table)
{
    put(sql, "CALL holdfast_await_table(");
    put_text(sql, table);
    end_statement(sql, ")");
    end_statement(sql, hf_guard_statement("mysql", "limit_wait"));
}

static void put_script(hf__buffer *sql, const hf__rule *rule)
{
    end_statement(sql, "SET @holdfast_client = @@character_set_client, @holdfast_collation = @@collation_connection");
    end_statement(sql, "SET character_set_client = utf8mb4, character_set_connection = utf8mb4");
    put_trial(sql, rule);
    if (rule->mode == HF__RULE_WARN)
        end_statement(sql, warnings_table);
    put_wait(sql, rule->table);
    put_name(sql, "LOCK TABLES ", rule->table, ""); /* or a write would pass between DROP and CREATE */
    end_statement(sql, " WRITE");
    end_statement(sql, hf_guard_statement("mysql", "restore_wait")); /* no timeout may leave half of a rule */
    for (hf__operation operation = 0; operation < HF__OPERATIONS; operation++) {
        put(sql, "DROP TRIGGER IF EXISTS ");
        put_trigger_name(sql, rule->table, operation);
        end_statement(sql, "");
        if (rule->mode != HF__RULE_OFF && rule->checks[operation])
            put_trigger(sql, rule, operation);
    }
    end_statement(sql, "UNLOCK TABLES");
    end_statement(sql, "SET character_set_client = @holdfast_client, collation_connection = @holdfast_collation");
}

int hf_guard_triggers(const hf_rule *given, hf_statement_fn *each, void *arg, hf_error *err)
{
    hf__buffer sql = {.bytes = NULL};
    hf__rule   rule;
    int        status = hf__rule_read(&rule, given, err);

    if (status != HF_OK)
        return status;
    if (each == NULL)
        return hf__fail(err, HF_EINVALID, "the `each` argument is NULL");
    put_script(&sql, &rule);
    if (sql.failed)
        status = hf__fail(err, HF_EEXHAUSTED, "out of memory for the triggers of a table");
    for (size_t at = 0; status == HF_OK && at < sql.len && each(sql.bytes + at, arg);)
        at += strlen(sql.bytes + at) + 1;
    hf__buffer_finish(&sql);
    return status;
}
