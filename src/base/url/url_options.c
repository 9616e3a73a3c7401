/* SPDX-License-Identifier: MIT */
/* See url_options.h. No message shows a text's value, because it may be a secret. */
#include "base/url/url_options.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/error.h"
#include "base/time/duration.h"
#include "base/url/url.h"

#define FIELDS_MAX 64 /* of all the groups of one store */

const hf__url_option hf__other_options[] = {{"*", HF__IGNORED}, {NULL}};

/* A value for a field, and the option that gave it. */
typedef struct setting {
    void       *field;
    const char *key;
    const char *text;   /* of HF__OPTION_TEXT; otherwise "" */
    int64_t     number; /* of the other kinds */
} setting;

typedef struct parser {
    const hf_url *url;
    setting       done[FIELDS_MAX];
    size_t        count;
    hf_error     *err;
} parser;

/* ---- Names and words --------------------------------------------------------------------------------------------- */

static const char *next_word(const char *list)
{
    list += strcspn(list, " ");
    return list + (*list == ' ');
}

/* tolower() depends on the locale. */
static int lower(char c)
{
    return c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c;
}

/* Matches the first word of `list` at the beginning of `text`. Returns the rest of the text, or NULL. */
static const char *after_word(const char *text, const char *list)
{
    for (; *list != '\0' && *list != ' '; list++) {
        if (*list == '-' || *list == '_')
            continue;
        text += strspn(text, "-_");
        if (lower(*text++) != lower(*list))
            return NULL;
    }
    return text;
}

/* The position of `text` in `list`, from 1, or 0. */
static int position(const char *text, const char *list)
{
    for (int i = 1; *list != '\0' && *text != '-' && *text != '_'; list = next_word(list), i++) {
        const char *rest = after_word(text, list);
        if (rest != NULL && *rest == '\0')
            return i;
    }
    return 0;
}

static int value_position(const char *value, const char *list)
{
    if (position(value, "on true 1") > 0)
        value = "yes";
    else if (position(value, "off false 0") > 0)
        value = "no";
    return position(value, list);
}

static bool is_spelled(const char *name, const char *list)
{
    for (; *list != '\0'; list = next_word(list))
        if (strcspn(list, " ") == strlen(name) && strncmp(list, name, strlen(name)) == 0)
            return true;
    return false;
}

bool hf__url_option_is(const char *name, const char *names)
{
    return position(name, names) > 0;
}

const hf__url_option *hf__url_option_find(const hf__url_option *table, const hf_url_param *param)
{
    for (const hf__url_option *row = table; row->names != NULL; row++)
        if ((strcmp(row->names, "*") == 0 || hf__url_option_is(param->key, row->names)) &&
            (!row->exact || is_spelled(param->key, row->names)) &&
            (row->when == NULL || value_position(param->value, row->when) > 0))
            return row;
    return NULL;
}

/* ---- Messages ---------------------------------------------------------------------------------------------------- */

/* Writes "a", "b" or "c". */
static void list_words(char *text, size_t size, const char *words)
{
    size_t used = 0;

    for (const char *word = words; *word != '\0' && used < size; word = next_word(word)) {
        const char *before = word == words ? "" : *next_word(word) == '\0' ? " or " : ", ";
        used += (size_t)snprintf(text + used, size - used, "%s\"%.*s\"", before, (int)strcspn(word, " "), word);
    }
}

/* Writes a time in the largest unit that divides it. */
static const char *format_time(char text[24], int64_t ms)
{
    const hf__time_unit *unit = hf__duration_unit(ms);

    snprintf(text, 24, "%" PRId64 "%s", ms / unit->ms, ms != 0 ? unit->symbol : "");
    return text;
}

static int refuse_value(const parser *p, const hf__url_option *row, const char *key, const char *value)
{
    char rule[160] = "must be ", least[24], most[24];

    if (strchr(value, '@') != NULL)
        return hf__url_refuse_cut_password(p->err);
    if (row->kind == HF__OPTION_NUMBER)
        snprintf(rule, sizeof rule, "must be a number from %" PRId64 " to %" PRId64, row->min, row->max);
    else if (row->kind == HF__OPTION_TIME)
        snprintf(rule, sizeof rule, "is a time from %s to %s, with its unit, like 5000ms or 5s",
                 format_time(least, row->min), format_time(most, row->max));
    else
        list_words(rule + strlen(rule), sizeof rule - strlen(rule), row->words);
    return hf__fail(p->err, HF_EINVALID, "the option \"%.60s\" of the %s URL %s; it is \"%.20s\"", key, p->url->scheme,
                    rule, value);
}

/* A store's own table, which comes first, may refuse a shared option. */
static bool is_offered(const hf__url_option *row, const hf__url_option *own)
{
    for (; own->names != NULL; own++)
        if (own->kind == HF__OPTION_REFUSED && strcmp(own->names, row->names) == 0)
            return false;
    return row->kind < HF__OPTION_MEANS && row->when == NULL && row->bare_ms == 0;
}

static int refuse_name(const parser *p, const hf__option_group *groups, const hf_url_param *given)
{
    const char *key = given->key;
    char        names[300] = "";
    size_t      used = 0;

    if (strchr(key, '@') != NULL)
        return hf__url_refuse_cut_password(p->err);
    if (given->value[0] == '\0' && strstr(p->url->text, "=***") != NULL) /* the name may be the end of a password */
        return hf__fail(p->err, HF_EINVALID,
                        "the store URL has an unknown option without a value; in a password write '&' as %%26");
    if (given->value[strspn(given->value, "=")] == '\0' && strcasestr(key, "pass") != NULL)
        return hf__fail(p->err, HF_EINVALID, "the store URL lacks the '=' before a password; write password=...");
    for (const hf__option_group *group = groups; group->table != NULL && group->prefix == NULL; group++)
        for (const hf__url_option *row = group->table; row->names != NULL; row++)
            if (is_offered(row, groups->table) && used < sizeof names)
                used += (size_t)snprintf(names + used, sizeof names - used, " %.*s", (int)strcspn(row->names, " "),
                                         row->names);
    return hf__fail(p->err, HF_EINVALID, "the store %s: knows no option \"%.60s\"; its own are: epoch%s",
                    p->url->scheme, key, names);
}

/* ---- Values ------------------------------------------------------------------------------------------------------ */

static bool parse_number(const hf__url_option *row, const char *value, int64_t *number)
{
    size_t digits = strspn(value, "0123456789");

    if (row->words != NULL)
        return (*number = value_position(value, row->words)) > 0;
    if (row->kind == HF__OPTION_NUMBER)
        *number = digits > 0 && value[digits] == '\0' ? strtoll(value, NULL, 10) : -1;
    else if (!hf__duration_parse(value, strcmp(value, "0") == 0 ? 1 : row->bare_ms, number))
        return false;
    return *number >= row->min && *number <= row->max;
}

static int write_field(int kind, const setting *s, hf_error *err)
{
    if (kind == HF__OPTION_FLAG)
        *(bool *)s->field = s->number == 2;
    else if (kind == HF__OPTION_TIME)
        *(int64_t *)s->field = s->number;
    else if (kind != HF__OPTION_TEXT)
        *(int *)s->field = (int)s->number;
    else if ((*(char **)s->field = strdup(s->text)) == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a store URL");
    return HF_OK;
}

static int set_field(parser *p, const hf__url_option *row, void *fields, const char *key, const char *value)
{
    setting s = {(char *)fields + row->offset, key, row->kind == HF__OPTION_TEXT ? value : "", 0};

    if (row->kind != HF__OPTION_TEXT && !parse_number(row, value, &s.number))
        return refuse_value(p, row, key, value);
    for (const setting *before = p->done; before < p->done + p->count; before++) {
        if (before->field != s.field)
            continue;
        if (before->number == s.number && strcmp(before->text, s.text) == 0)
            return HF_OK;
        return hf__url_refuse_conflict(before->key, key, p->err);
    }
    if (p->count == FIELDS_MAX)
        return hf__fail(p->err, HF_EINVALID, "the store URL has too many options");
    p->done[p->count++] = s;
    return write_field(row->kind, &s, p->err);
}

static int apply(parser *p, const hf__option_group *group, const hf__url_option *row, const hf_url_param *given)
{
    int status = HF_OK;

    if (row->kind == HF__OPTION_REFUSED)
        return hf__fail(p->err, HF_EINVALID, "the option \"%.60s\" of the %s URL %s", given->key, p->url->scheme,
                        row->why);
    if (row->kind < HF__OPTION_MEANS)
        return set_field(p, row, group->fields, given->key, given->value);
    for (size_t i = 0; i < COUNT(row->means) && row->means[i].key != NULL && status == HF_OK; i++) {
        hf_url_param meant = {row->means[i].key, row->means[i].value != NULL ? row->means[i].value : given->value};
        status = set_field(p, hf__url_option_find(group->table, &meant), group->fields, given->key, meant.value);
    }
    return status;
}

static int read_option(parser *p, const hf__option_group *groups, const hf_url_param *given)
{
    for (const hf__option_group *group = groups; group->table != NULL; group++) {
        const char           *name = group->prefix != NULL ? after_word(given->key, group->prefix) : given->key;
        const hf__url_option *row;

        if (name == NULL)
            continue;
        name += name != given->key && (*name == '-' || *name == '_');
        if ((row = hf__url_option_find(group->table, &(hf_url_param){name, given->value})) != NULL)
            return apply(p, group, row, given);
    }
    return refuse_name(p, groups, given);
}

int hf__url_options_read(const hf_url *url, const hf__option_group *groups, hf_error *err)
{
    parser p = {.url = url, .err = err};
    int    status = HF_OK;

    for (size_t i = 0; i < url->param_count && status == HF_OK; i++)
        status = read_option(&p, groups, &url->params[i]);
    return status;
}
