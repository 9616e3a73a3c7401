/* SPDX-License-Identifier: MIT */
/* Handling of the store URL that all subcommands share. */
#include "common/store.h"

#include <getopt.h>
#include <string.h>

#include "common/exit.h"
#include "common/log.h"
#include "common/secret.h"
#include "common/text.h"

/* An empty URL usually comes from an unset shell variable. The library would open the local default store, and
 * machines would not exclude each other. */
#define PIPE_MS 2000
#define NO_WAIT_PIPE_MS 30000

int store_parse_option(const char *subcommand, char **store)
{
    if (*optarg == '\0')
        return log_usage(subcommand, "the URL after --store is empty");
    secret_free(*store);
    *store = secret_take(optarg);
    return *store != NULL ? -1 : CODE_SYSTEM;
}

bool store_warn_if_empty(const char *url)
{
    if (url == NULL || *url != '\0')
        return false;
    log_message("warning: " STORE_EMPTY_TEXT);
    return true;
}

bool store_is_down(int status)
{
    return status == HF_EUNREACHABLE || status == HF_ENOQUORUM;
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
