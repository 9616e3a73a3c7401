/* SPDX-License-Identifier: MIT */
#include "guards/rule.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "base/error.h"
#include "base/options.h"

#define EXAMPLE "CONCAT('account:', ROW.id)"
#define OPERATIONS "the operations are one or more of insert, locked_insert, update and delete"

size_t hf__token_length(const char *sql)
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
    for (; *sql != '\0'; sql += hf__token_length(sql))
        if (strncmp(sql, symbol, strlen(symbol)) == 0)
            return true;
    return false;
}

/* Returns the word's index in a list that ends with NULL, or -1. */
static int find_word(const char *word, size_t length, const char *const *words)
{
    for (int i = 0; words[i] != NULL; i++)
        if (strlen(words[i]) == length && strncasecmp(word, words[i], length) == 0)
            return i;
    return -1;
}

static int read_operations(hf__rule *rule, const char *list, hf_error *err)
{
    static const char *const words[] = {"insert", "update", "delete", "locked_insert", NULL};

    list += strspn(list, ", ");
    do {
        size_t length = strcspn(list, ", ");
        int    found = find_word(list, length, words);

        if (found < 0)
            return hf__fail(err, HF_EINVALID, OPERATIONS ", but not '%.*s'", (int)length, list);
        rule->locks_inserts |= found == HF__OPERATIONS;
        rule->checks[found == HF__OPERATIONS ? HF__INSERT : found] = true;
        list += length + strspn(list + length, ", ");
    } while (*list != '\0');
    return HF_OK;
}

static int read_mode(hf__rule *rule, const char *word, hf_error *err)
{
    static const char *const words[] = {"refuse", "warn", "off", NULL};
    int                      found = find_word(word, strlen(word), words);

    if (found < 0)
        return hf__fail(err, HF_EINVALID, "the mode is refuse, warn or off, but not '%s'", word);
    rule->mode = (hf__rule_mode)found;
    return HF_OK;
}

static int check(const hf__rule *rule, hf_error *err)
{
    const char *lock = rule->lock;

    if (rule->table == NULL || *rule->table == '\0')
        return hf__fail(err, HF_EINVALID, "a rule needs the name of a table");
    if (lock != NULL && has_operator(lock, "||"))
        return hf__fail(err, HF_EINVALID, "on MySQL, || means OR; write the lock like " EXAMPLE);
    if (lock != NULL && (*lock == '\0' || has_operator(lock, ":")))
        return hf__fail(err, HF_EINVALID, "the lock must be an SQL expression such as " EXAMPLE);
    if (lock == NULL && rule->locks_inserts)
        return hf__fail(err, HF_EINVALID, "locked_insert needs the lock of a row, such as " EXAMPLE);
    if (rule->column_count > 0 && !rule->checks[HF__UPDATE])
        return hf__fail(err, HF_EINVALID, "columns limit the check of updates, so the operations must include update");
    return HF_OK;
}

int hf__rule_read(hf__rule *rule, const hf_rule *given, hf_error *err)
{
    hf_rule copy;
    int     status = hf__options_copy(&copy, sizeof copy, given, "the rule's options", err);

    if (status != HF_OK)
        return status;
    *rule = (hf__rule){.table = copy.table, .lock = copy.lock, .columns = copy.columns};
    while (rule->columns != NULL && rule->columns[rule->column_count] != NULL)
        rule->column_count++;
    status = read_operations(rule, copy.operations != NULL ? copy.operations : "insert,update,delete", err);
    if (status == HF_OK && copy.mode != NULL)
        status = read_mode(rule, copy.mode, err);
    return status == HF_OK ? check(rule, err) : status;
}
