/* SPDX-License-Identifier: MIT */
/*
 * Fuzzes the command line parsers, and the handling of durations, URLs and untrusted text. A parser must either
 * return consistent options or log a usage error. Output must be safe for a terminal, and a password must remain
 * only in the private copy. No command is started.
 *
 * The first byte selects the subcommand. The rest is its arguments, one per line.
 */
#include <getopt.h>
#include <locale.h>
#include <stdarg.h>
#include <string.h>
#include <wchar.h>

#include "admin/admin.h"
#include "common/duration.h"
#include "common/exit.h"
#include "common/help.h"
#include "common/holder.h"
#include "common/log.h"
#include "common/secret.h"
#include "common/text.h"
#include "faults/fuzz/fuzz.h"
#include "run/options/options.h"

#define WORDS_MAX 40

static FILE *dev_null;

/* ---- Stubs for log.c --------------------------------------------------------------------------------------------- */

static char     last_message[4096];
static unsigned error_count;

static void record_message(const char *format, va_list args)
{
    NEED(vsnprintf(last_message, sizeof last_message, format, args) > 0);
    error_count += strncmp(format, "warning: ", strlen("warning: ")) != 0;
}

void log_message(const char *format, ...)
{
    va_list args;

    va_start(args, format);
    record_message(format, args);
    va_end(args);
}

int log_help_hint(const char *subcommand)
{
    NEED(subcommand != NULL);
    return CODE_USAGE;
}

int log_errno(const char *what)
{
    (void)what;
    return CODE_SYSTEM;
}

int log_usage(const char *subcommand, const char *format, ...)
{
    va_list args;

    NEED(subcommand != NULL);
    va_start(args, format);
    record_message(format, args);
    va_end(args);
    return CODE_USAGE;
}

int log_error(const hf_error *err)
{
    log_message("%s", err->text);
    return CODE_STORE;
}

/* Only a usage error logs more than warnings, and at most one message. getopt prints its own for an unknown option. */
static void check_code(int code)
{
    NEED(code == -1 || code == CODE_OK || code == CODE_USAGE);
    NEED(error_count <= 1 && (code == CODE_USAGE || error_count == 0));
}

/* ---- Words ------------------------------------------------------------------------------------------------------- */

/* Each argument is allocated separately, because the parsers may modify it. */
typedef struct words {
    char *argv[WORDS_MAX + 2];
    int   argc;
} words;

/* Not strndup(): sanitizers require its input to be NUL-terminated. */
static char *word_make(const char *from, size_t len)
{
    char *word = malloc(len + 1);

    NEED(word != NULL);
    memcpy(word, from, len);
    word[len] = '\0';
    return word;
}

static void words_make(words *w, const char *subcommand, const uint8_t *data, size_t size)
{
    const char *at = (const char *)data, *end = at + size;

    w->argc = 0;
    w->argv[w->argc++] = strdup(subcommand);
    while (at < end && w->argc <= WORDS_MAX) {
        const char *stop = memchr(at, '\n', (size_t)(end - at));
        stop = stop != NULL ? stop : end;
        w->argv[w->argc++] = word_make(at, (size_t)(stop - at));
        at = stop + 1;
    }
    w->argv[w->argc] = NULL;
    for (int i = 0; i < w->argc; i++)
        NEED(w->argv[i] != NULL);
}

/* `before` is a copy from before parsing, because getopt reorders the arguments. */
static void words_free(const words *before)
{
    for (int i = 0; i < before->argc; i++)
        free(before->argv[i]);
}

/* ---- Subcommands ------------------------------------------------------------------------------------------------- */

static void check_durations(const struct run_options *o)
{
    NEED(o->wait_ms >= 0 && o->min_hold_ms >= 0 && o->grace_ms >= 0);
    NEED(o->max_hold_ms == 0 || o->max_hold_ms >= HF_LEASE_MIN_MS);
    NEED(o->lease_ms == 0 || o->lease_ms >= HF_LEASE_MIN_MS);
    NEED(o->watchdog_ms == 0 || (o->watchdog_ms >= HF_LEASE_MIN_MS && o->lease_ms == 0));
    NEED(options_lease_ms(o) >= HF_LEASE_MIN_MS && o->grace_ms <= options_lease_ms(o) / 3);
}

static void check_run(words *w)
{
    struct run_options o;
    int                code = options_parse(&o, w->argc, w->argv);

    check_code(code);
    if (code == -1) {
        NEED(o.name != NULL && o.argv != NULL && o.argv[0] != NULL);
        NEED(options_code(&o, 0) == 0); /* -E cannot replace success */
        NEED(o.policy >= LOSS_TERM && o.policy <= LOSS_IGNORE);
        NEED((o.kind == RUN_SEMAPHORE) == (o.permits > 0) && o.weight >= 0 && o.weight <= o.permits);
        check_durations(&o);
    }
    free(o.works);
    secret_free(o.store);
}

static void check_admin(words *w, const char *allowed, void (*help)(void))
{
    struct admin_options o;
    int                  code = admin_parse(&o, w->argc, w->argv, allowed, help);

    check_code(code);
    if (code == -1) {
        NEED(strcmp(o.subcommand, w->argv[0]) == 0 && o.timeout_ms >= 0 && o.timeout_ms <= 600000);
        NEED(strchr(allowed, 'j') != NULL || !o.json);
        NEED(strchr(allowed, 'n') != NULL || !o.names);
        NEED(!o.null || (strchr(allowed, '0') != NULL && o.names));
        NEED(strchr(allowed, 'y') != NULL || !o.yes);
        NEED(strchr(allowed, 'p') != NULL || !o.polite);
        NEED(strchr(allowed, 'c') != NULL || o.claim == NULL);
    }
    secret_free(o.store);
}

/* Runs a parser with its output discarded. */
static void check_subcommand(uint8_t choice, const uint8_t *data, size_t size)
{
    static const struct {
        const char *subcommand, *allowed;
        void (*help)(void);
    } admin[] = {
        {"ls", "jn0", help_ls}, {"show", "j", help_show}, {"break", "cyp", help_break}, {"doctor", "j", help_doctor}};
    static const size_t count = sizeof admin / sizeof admin[0];
    FILE               *out = stdout, *err = stderr;
    size_t              which = choice % (count + 4);
    words               w, before;

    words_make(&w, which < count ? admin[which].subcommand : "run", data, size);
    before = w;
    optind = 0; /* resets GNU getopt */
    error_count = 0;
    stdout = stderr = dev_null;
    if (which < count)
        check_admin(&w, admin[which].allowed, admin[which].help);
    else
        check_run(&w);
    stdout = out;
    stderr = err;
    words_free(&before);
}

/* ---- Texts ------------------------------------------------------------------------------------------------------- */

static void check_duration(const char *text)
{
    char    shown[40];
    int64_t ms = -1, again;

    if (!duration_parse(text, &ms))
        return;
    NEED(ms >= 0 && strchr("0123456789.P", text[0]) != NULL && strpbrk(text, "+-,:") == NULL);
    NEED(duration_format(ms, shown, sizeof shown) == shown && strlen(shown) < sizeof shown - 1);
    if (ms >= 10000)
        return;
    NEED(duration_parse(shown, &again) && again <= ms && ms - again < 10);
}

/* Passwords in the userinfo and in a parameter are kept in the copy, and removed from the original. */
static void check_secret(const char *text)
{
    static const char secret[] = "s3cretS3cret";
    char             *url, *taken, *longer;

    if (strstr(text, secret) != NULL || strpbrk(text, "/?#@:&=") != NULL)
        return;
    NEED(asprintf(&url, "redis://%s:%s@host/?a=1&%spassword=%s&b=2", text, secret, text, secret) > 0);
    taken = secret_take(url);
    NEED(taken != NULL && strstr(taken, secret) != NULL && strstr(url, secret) == NULL);
    NEED(strlen(taken) == strlen(url) + strlen(secret) + 1 + strlen(secret));
    longer = secret_append_parameter(taken, "c=3");
    NEED(longer != NULL && strstr(longer, "&c=3") != NULL);
    secret_free(longer);
    free(url);
}

static void check_any_secret(const char *text)
{
    char *url = strdup(text), *taken;

    NEED(url != NULL);
    taken = secret_take(url);
    NEED(taken != NULL && strcmp(taken, text) == 0 && strlen(url) <= strlen(text));
    secret_free(secret_append_parameter(taken, "x=y"));
    free(url);
}

static bool is_plain(const char *text)
{
    for (; *text != '\0'; text++)
        if ((unsigned char)*text < ' ' || *text == 0x7f)
            return false;
    return true;
}

static size_t columns_of(const char *text)
{
    wchar_t wide[32 * 20]; /* zero-width characters are kept as well */
    size_t  count = mbstowcs(wide, text, sizeof wide / sizeof wide[0]), columns = 0;

    NEED(count != (size_t)-1);
    for (size_t i = 0; i < count; i++)
        columns += (size_t)wcwidth(wide[i]);
    return columns;
}

static void check_untrusted(const char *bytes, size_t size)
{
    char *shown = text_escape(bytes, size), *json = text_utf8(bytes, size), *hex = text_hex(bytes, size);

    NEED(shown != NULL && json != NULL && hex != NULL);
    NEED(is_plain(shown) && strlen(hex) == 2 * size && strlen(json) <= 3 * size);
    NEED(!text_is_json_safe(bytes, size) || memchr(bytes, '\0', size) != NULL || strcmp(json, bytes) == 0);
    NEED(text_is_json_safe(json, strlen(json)));
    text_truncate(shown, size % 20);
    NEED(columns_of(shown) <= size % 20);
    free(shown);
    free(json);
    free(hex);
}

/* The fields come from a store, and may lack their terminating NUL. */
static void check_holder(const char *bytes, size_t size)
{
    hf_holder holder;
    char     *shown;

    memset(&holder, 0, sizeof holder);
    memcpy(&holder, bytes, size < sizeof holder ? size : sizeof holder);
    shown = holder_format(&holder);
    NEED(shown != NULL && is_plain(shown) && strncmp(shown, "by ", 3) == 0);
    free(shown);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text;

    if (dev_null == NULL) {
        dev_null = fopen("/dev/null", "w");
        NEED(dev_null != NULL && setlocale(LC_CTYPE, "C.UTF-8") != NULL);
    }
    if (size == 0)
        return 0;
    check_subcommand(data[0], data + 1, size - 1);
    text = calloc(1, size);
    NEED(text != NULL);
    memcpy(text, data + 1, size - 1);
    check_duration(text);
    check_any_secret(text);
    check_secret(text);
    check_untrusted(text, size - 1);
    check_holder(text, size - 1);
    free(text);
    return 0;
}
