/* SPDX-License-Identifier: MIT */
/*
 * The options of a store URL. A store lists its options in tables, and this parser checks each value and writes it
 * into the store's struct. docs/reference/urls.md is the reference for users.
 *
 * Names match whatever their case, '-' and '_'. So "ssl-mode" also stands for "sslmode", "sslMode" and "ssl_mode".
 */
#ifndef HF_BASE_URL_OPTIONS_H
#define HF_BASE_URL_OPTIONS_H

#include <stddef.h>

#include <holdfast/store.h>

/* What a row does. The first five write a field of the type given here. An absent option leaves its field alone. */
enum hf__option_kind {
    HF__OPTION_TEXT,    /* char *, allocated; it may be empty */
    HF__OPTION_FLAG,    /* bool: false for the first of `words`, true for the second */
    HF__OPTION_CHOICE,  /* int: the position in `words`, from 1 */
    HF__OPTION_NUMBER,  /* int, from `min` to `max` */
    HF__OPTION_TIME,    /* int64_t milliseconds, from `min` to `max`; it needs its unit, unless it is 0 */
    HF__OPTION_MEANS,   /* another program's option, which stands for the settings in `means` */
    HF__OPTION_IGNORED, /* another program's option, which affects neither security nor which locks are meant */
    HF__OPTION_REFUSED, /* another program's option, which cannot be honoured; `why` names our equivalent */
};

/* Lists are separated by spaces. In a list of values, "yes" and "no" match every spelling of a boolean. */
typedef struct hf__url_option {
    const char  *names; /* the canonical name, then its aliases; "*": any name; NULL ends a table */
    int          kind;
    const char  *when; /* the row applies to these values only; NULL: to all */
    size_t       offset;
    const char  *words;
    int64_t      min, max;
    int64_t      bare_ms;  /* the unit of a number alone, where another program has defined one */
    hf_url_param means[2]; /* rows of the same table; a NULL value passes on the given one */
    const char  *why;
    bool         exact; /* the row applies only to the names as they are spelled here */
} hf__url_option;

/* The beginning of a row: {"news", HF__AS_FLAG(my_config, notifications)}. */
#define HF__AS_TEXT(type, field) HF__OPTION_TEXT, .offset = offsetof(type, field)
#define HF__AS_FLAG(type, field) HF__AS_EITHER(type, field, "no yes")
#define HF__AS_EITHER(type, field, two) HF__OPTION_FLAG, .offset = offsetof(type, field), .words = (two)
#define HF__AS_CHOICE(type, field, list) HF__OPTION_CHOICE, .offset = offsetof(type, field), .words = (list)
#define HF__AS_NUMBER(type, field, most) HF__OPTION_NUMBER, .offset = offsetof(type, field), .max = (most)
#define HF__AS_TIME(type, field, least, most)                                                                          \
    HF__OPTION_TIME, .offset = offsetof(type, field), .min = (least), .max = (most)
#define HF__MEANS(...) HF__OPTION_MEANS, .means = {__VA_ARGS__}
#define HF__IGNORED .kind = HF__OPTION_IGNORED
#define HF__REFUSED(text) HF__OPTION_REFUSED, .why = (text)

/* A table, and the struct that it fills. */
typedef struct hf__option_group {
    const hf__url_option *table; /* NULL ends a list of groups */
    void                 *fields;
    const char           *prefix; /* of each name in the URL; may be NULL */
} hf__option_group;

/*
 * Applies the first matching row to each option of the URL. Returns HF_EINVALID for an unknown option, a bad value, or
 * two values for one field; or HF_EEXHAUSTED. The caller frees the texts, after a failure too.
 */
[[nodiscard]] int hf__url_options_read(const hf_url *url, const hf__option_group *groups, hf_error *err);

/* Ignores every option. It ends the groups of a caller that reads only some. */
extern const hf__url_option hf__other_options[];

/* The row for an option, or NULL. */
const hf__url_option *hf__url_option_find(const hf__url_option *table, const hf_url_param *param);

/* Whether `name` matches one of `names`. */
bool hf__url_option_is(const char *name, const char *names);

#endif
