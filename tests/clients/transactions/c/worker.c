/* SPDX-License-Identifier: MIT */
/* The judge's worker for the C adapters; ../README.md has its commands. Like a careless program, its work never looks
 * at the status of a statement. */
#include <err.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "driver.h"

#define WORDS_MAX 64

typedef struct word {
    const char *name, *value;
} word;

static const char *url;
static hf_db       db;
static hf_client  *client;
static word        words[WORDS_MAX];
static size_t      word_count;

static bool is(word w, const char *name)
{
    return strcmp(w.name, name) == 0;
}

static const char *text_of(const char *name)
{
    for (size_t i = 0; i < word_count; i++)
        if (is(words[i], name))
            return words[i].value;
    return NULL;
}

static int64_t number_of(const char *name, int64_t otherwise)
{
    const char *text = text_of(name);

    return text != NULL ? strtoll(text, NULL, 10) : otherwise;
}

static int64_t read_balance(hf_tx *tx, const char *account)
{
    char sql[100];

    snprintf(sql, sizeof sql, "SELECT balance FROM account WHERE id = %s", driver_placeholders[0]);
    hf_tx_sql(tx, sql, HF_PARAMS(hf_text(account)));
    return hf_tx_int(tx, 0, 0);
}

static void write_balance(hf_tx *tx, const char *account, int64_t balance)
{
    char sql[100];

    snprintf(sql, sizeof sql, "UPDATE account SET balance = %s WHERE id = %s", driver_placeholders[0],
             driver_placeholders[1]);
    hf_tx_sql(tx, sql, HF_PARAMS(hf_int(balance), hf_text(account)));
}

static void send_elsewhere(hf_tx *tx, const char *suffix, const char *sql)
{
    char other_url[HF_URL_SIZE];

    snprintf(other_url, sizeof other_url, "%s%s", url, suffix);
    hf_db       other = driver_connect(other_url, NULL);
    const char *message = driver_send(other, sql);
    if (message != NULL)
        hf_tx_fail(tx, NULL, 0, message);
    driver_close(other);
}

static int do_nothing(hf_tx *tx, void *arg)
{
    (void)tx, (void)arg;
    return 0;
}

static void take_step(hf_tx *tx, word step, int64_t *balance)
{
    if (is(step, "read"))
        *balance = read_balance(tx, step.value);
    else if (is(step, "write"))
        write_balance(tx, step.value, *balance + 1);
    else if (is(step, "sql") || is(step, "try"))
        hf_tx_sql(tx, step.value, NULL, 0);
    else if (is(step, "late"))
        driver_send(db, step.value);
    else if (is(step, "outside") || is(step, "second"))
        send_elsewhere(tx, is(step, "second") ? "_second" : "", step.value);
    else if (is(step, "nested"))
        hf_transact(client, HF_NAMES("nested"), HF_FOREVER, db, do_nothing, NULL, NULL, NULL, NULL);
    else if (is(step, "result"))
        hf_tx_result(tx, step.value, strlen(step.value));
    else if (is(step, "pause") && puts("paused") != EOF)
        getchar();
}

static int take_steps(hf_tx *tx, void *first);

/* The steps after this one are the work of the lock. */
static int lock_and_go_on(hf_tx *tx, word *step, hf_error *error)
{
    const char *names[WORDS_MAX], *shared[WORDS_MAX];
    size_t      count = 0, shared_count = 0;
    char        list[1000];
    hf_db       spare = text_of("spare") != NULL ? driver_connect(url, NULL) : (hf_db){0};

    snprintf(list, sizeof list, "%s", step->value);
    for (char *rest = list; rest != NULL && count + shared_count < WORDS_MAX;) {
        if (rest[0] == '~')
            shared[shared_count++] = strsep(&rest, ",") + 1;
        else
            names[count++] = strsep(&rest, ",");
    }
    hf_lock_in_options options = *HF_LOCK_IN_OPTIONS(.work = take_steps, .arg = step + 1, .spare = spare);
#ifdef OF_RELEASE
    (void)shared;
#else
    options.shared = shared;
    options.shared_count = shared_count;
#endif
    int status =
        hf_lock_in(tx != NULL ? hf_tx_db(tx) : db, names, count, number_of("wait", HF_FOREVER), &options, error);
    if (spare.connection != NULL)
        driver_close(spare);
    return status;
}

static int take_steps(hf_tx *tx, void *first)
{
    int64_t balance = 0;

    for (word *step = first; step < words + word_count; step++) {
        if (is(*step, "fail"))
            return 1;
        if (is(*step, "lock")) {
            lock_and_go_on(tx, step, NULL);
            break;
        }
        take_step(tx, *step, &balance);
    }
    return 0;
}

static int work(hf_tx *tx, void *arg)
{
    (void)arg;
    puts("began");
    return take_steps(tx, words);
}

static void report(int status, const char *result, const hf_error *error)
{
    if (status == HF_OK)
        printf("ok %s\n", result);
    else if (status == HF_EWORK)
        puts("failed");
    else
        printf("%s %s\n", status == HF_EDATABASE ? "other" : hf_status_name(status), error->text);
}

static void transact(void)
{
    const hf_tx_options *options =
        HF_TX_OPTIONS(.key = text_of("key"), .request = text_of("request"), .keep_ms = number_of("keep", 0),
                      .every = text_of("every"), .retries = (int)number_of("retries", 0),
                      .lock = HF_OPTIONS(.lease_ms = number_of("lease", 0)));
    const char *names[WORDS_MAX];
    size_t      count = 0;
    hf_outcome  outcome = HF_OUTCOME_INIT;
    hf_error    error;

    for (size_t i = 0; i < word_count; i++)
        if (is(words[i], "name"))
            names[count++] = words[i].value;
    if (text_of("peek") != NULL)
        driver_send(db, "SELECT balance FROM account");
    if (text_of("inside") != NULL)
        driver_send(db, "BEGIN");
    int status =
        hf_transact(client, names, count, number_of("wait", HF_FOREVER), db, work, NULL, options, &outcome, &error);
    if (text_of("inside") != NULL)
        driver_send(db, "COMMIT");
    report(status, outcome.result, &error);
    hf_outcome_free(&outcome);
}

/* Returns NULL, or the error's message. */
static const char *take_unguarded_step(word step)
{
    char sql[200];

    snprintf(sql, sizeof sql, "%s WHERE id = '%s'",
             is(step, "read") ? "SELECT balance FROM account" : "UPDATE account SET balance = balance + 1", step.value);
    if (is(step, "pause") && puts("paused") != EOF)
        getchar();
    if (is(step, "read") || is(step, "write"))
        return driver_send(db, sql);
    return is(step, "sql") ? driver_send(db, step.value) : NULL;
}

static void write_unguarded(void)
{
    const char *message = driver_send(db, "BEGIN");
    hf_error    error;
    size_t      i = 0;
    int         status = HF_EDATABASE;

    for (; i < word_count && !is(words[i], "lock") && message == NULL; i++)
        message = take_unguarded_step(words[i]);
    if (message != NULL)
        snprintf(error.text, sizeof error.text, "%.*s", (int)strcspn(message, "\n"), message);
    else
        status = i < word_count ? lock_and_go_on(NULL, &words[i], &error) : HF_OK;
    do /* on SQLite, a commit must wait for the readers */
        message = driver_send(db, status == HF_OK ? "COMMIT" : "ROLLBACK");
    while (message != NULL && strcmp(message, "database is locked") == 0);
    if (message != NULL && status == HF_OK)
        errx(1, "%s", message);
    report(status, "", &error);
}

static void run_command(char *line)
{
    hf_error error;

    line[strcspn(line, "\n")] = '\0';
    for (word_count = 0; line != NULL && word_count < WORDS_MAX; word_count++) {
        char *value = strsep(&line, "\t"), *name = strsep(&value, "=");
        words[word_count] = (word){name, value != NULL ? value : ""};
    }
    if (is(words[0], "transact"))
        transact();
    else if (is(words[0], "unguarded"))
        write_unguarded();
    else if (is(words[0], "install"))
        report(hf_install_guards(db, &error), "", &error);
    else if (is(words[0], "prune"))
        report(hf_prune_guards(db, &error), "", &error);
    else
        errx(1, "unknown command %s", words[0].name);
}

int main(int argc, char *argv[])
{
    static char line[1 << 16];
    hf_error    error = {.text = "usage: worker LIBRARY DATABASE_URL STORE_URL [CHARSET]"};

    if (argc < 4 || hf_open(&client, argv[3], NULL, &error) != HF_OK)
        errx(1, "%s", error.text);
    url = argv[2];
    db = driver_connect(url, argv[4]);
    setvbuf(stdout, NULL, _IOLBF, 0);
    puts("ready");
    while (fgets(line, sizeof line, stdin) != NULL)
        run_command(line);
    driver_close(db);
    return hf_close(client, 1000);
}
