/* SPDX-License-Identifier: MIT */
/* Handling of the store URL that all subcommands share. */
#include "common/store.h"

#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/container.h"
#include "common/exit.h"
#include "common/log.h"
#include "common/secret.h"
#include "common/text.h"

#define PIPE_MS 2000
#define NO_WAIT_PIPE_MS 30000

static struct store_origin origin;

/* An empty URL usually comes from an unset shell variable. Another store in its place would not exclude the other
 * machines. */
int store_parse_option(const char *subcommand, char **store)
{
    if (*optarg == '\0')
        return log_usage(subcommand, "the URL after --store is empty");
    secret_free(*store);
    *store = secret_take(optarg);
    return *store != NULL ? -1 : CODE_SYSTEM;
}

static void find_mistake(void)
{
    const char *sign = container_sign();

    if (getenv("HOLDFAST_STORE") != NULL)
        snprintf(origin.mistake, sizeof(origin.mistake), "HOLDFAST_STORE is set but empty");
    else if (sign != NULL)
        snprintf(origin.mistake, sizeof(origin.mistake), "this is a container (it has %s%s)", *sign == '/' ? "" : "$",
                 sign);
}

static int refuse_unnamed(void)
{
    log_message("no store is named, and %s; give a server's URL with --store, HOLDFAST_STORE or /etc/holdfast/store. "
                "If one machine is enough, set HOLDFAST_STORE=sqlite:",
                *origin.mistake != '\0' ? origin.mistake : "this command needs one");
    return CODE_USAGE;
}

static int choose_unnamed(char **url, enum store_need need)
{
    char local[] = "sqlite:";

    find_mistake();
    if (need == STORE_NAMED || (need == STORE_OR_LOCAL && *origin.mistake != '\0'))
        return refuse_unnamed();
    if (getenv("SUDO_USER") != NULL && isatty(STDERR_FILENO))
        log_message("warning: sudo drops HOLDFAST_STORE, so locks are in a local file and exclude no other user or "
                    "machine; write the store's URL into /etc/holdfast/store, or give --store (sqlite: for that file)");
    *url = secret_take(local);
    return *url != NULL ? -1 : log_errno("cannot start");
}

static int choose_by_file(char **url, enum store_need need)
{
    char     text[HF_URL_SIZE];
    hf_error err;

    if (hf_read_store_file(text, &origin.name, &err) != HF_OK)
        return log_error(&err);
    if (origin.name == NULL)
        return choose_unnamed(url, need);
    origin.is_file = true;
    origin.has_password = secret_is_in(text);
    *url = secret_take(text);
    return *url != NULL ? -1 : log_errno("cannot start");
}

int store_choose(char **url, enum store_need need)
{
    const char *variable = getenv("HOLDFAST_STORE");

    if (*url != NULL) {
        origin.name = "--store";
        secret_free(secret_take_environment());
        return -1;
    }
    if (variable == NULL || *variable == '\0')
        return choose_by_file(url, need);
    origin.name = "HOLDFAST_STORE";
    *url = secret_take_environment();
    return *url != NULL ? -1 : log_errno("cannot start");
}

struct store_origin store_origin(void)
{
    return origin;
}

bool store_is_down(int status)
{
    return status == HF_EUNREACHABLE || status == HF_ENOQUORUM;
}

bool store_may_recover(int status, const hf_error *err, enum patience patience)
{
    return store_is_down(status) || (patience == PATIENCE_BEGUN && status < 0 && hf_error_is_temporary(err));
}

/* -n says nothing of the patience with a program that fetches a password. */
int64_t store_pipe_wait_ms(int64_t wait_ms)
{
    if (wait_ms == HF_NOWAIT)
        return NO_WAIT_PIPE_MS;
    return wait_ms < HF_FOREVER - PIPE_MS ? wait_ms + PIPE_MS : 0;
}

int store_log_open_error(const hf_error *err, bool removed)
{
    int code = log_error(err);

    if (origin.is_file)
        log_message("the store's URL comes from %s", origin.name);
    if (removed && (err->status == HF_EREFUSED || err->status == HF_EINVALID))
        log_message("the outer 'holdfast run' keeps the store's password from its command; to use holdfast inside it, "
                    "put the password in a file and name that file in the URL (see the store's documentation)");
    return code;
}

char *store_describe(const hf_client *client)
{
    const char *url = hf_client_url(client);

    return text_escape(url, strlen(url));
}

bool store_hides_waiters(const char *url)
{
    return strncmp(url, "redis", strlen("redis")) == 0 || strncmp(url, "redlock", strlen("redlock")) == 0;
}

void store_note_hidden_waiters(const hf_client *client)
{
    if (store_hides_waiters(hf_client_url(client)) && isatty(STDOUT_FILENO) && isatty(STDERR_FILENO))
        log_message(STORE_HIDDEN_WAITERS_TEXT);
}
