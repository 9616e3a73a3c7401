/* SPDX-License-Identifier: MIT */
/* `holdfast renew` and `holdfast unlock`: act on the grant of a token that `holdfast lock` printed. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "admin/admin.h"
#include "base/unicode.h"
#include "common/exit.h"
#include "common/help.h"
#include "common/log.h"
#include "common/subcommands.h"

#define UNLOCK_WAIT_MS 10000
#define SPACE " \t\r\n"

/* Replaces the operand with the bare token. Files and CI variables add white space, and `lock --fence` a number. */
static int read_token(struct admin_options *options)
{
    static char text[2 * HF_TOKEN_SIZE];
    char       *token = text;

    if (options->operand == NULL)
        return log_usage(options->subcommand, "missing TOKEN; give - to read it from standard input");
    if (strcmp(options->operand, "-") == 0)
        text[fread(text, 1, sizeof(text) - 1, stdin)] = '\0';
    else
        snprintf(text, sizeof(text), "%s", options->operand);
    token = hf__skip_bom(token);
    token += strspn(token, SPACE);
    char *end = token + strcspn(token, SPACE);
    if (end == token)
        return log_usage(options->subcommand, "the token is empty; check that 'holdfast lock' succeeded");
    if (end[strspn(end, SPACE "0123456789")] != '\0')
        return log_usage(options->subcommand, "expected one token, but found more text after it");
    *end = '\0';
    options->operand = token;
    return -1;
}

/* A late unlock harms nobody. `renew` has no such default: its caller must learn of a failure before the lease ends. */
static int check_unlock(struct admin_options *options)
{
    if (options->wait_ms < 0 && options->timeout_ms == 0)
        options->wait_ms = UNLOCK_WAIT_MS;
    return read_token(options);
}

static void print_grant(const struct admin_options *options, int64_t fence, const char *stamp)
{
    if (options->fence)
        printf("%" PRId64 "%c", fence, options->stamp ? ' ' : '\n');
    if (options->stamp)
        puts(stamp);
}

static int try_renew(hf_client *client, const struct admin_options *options, hf_error *err)
{
    hf_lock *lock;
    hf_grant grant;
    char     stamp[HF_STAMP_SIZE] = "";
    int      status = hf_attach(&lock, client, options->operand, &grant, err);

    if (status == HF_OK && options->stamp)
        status = hf_stamp(lock, stamp, err);
    if (status == HF_OK)
        status = hf_renew(lock, options->lease_ms, err);
    if (status == HF_OK)
        print_grant(options, grant.fence, stamp);
    hf_free(lock);
    return status;
}

static int renew(hf_client *client, const struct admin_options *options)
{
    hf_error err;
    int      status;

    do {
        status = try_renew(client, options, &err);
    } while (admin_retry(options, status, &err));
    return status == HF_OK ? CODE_OK : log_error(&err);
}

/* *unanswered records a release without a reply. If the grant is gone after one, that is no loss. */
static int try_unlock(hf_client *client, const char *token, bool *unanswered, hf_error *err)
{
    hf_lock *lock;
    int      status = hf_attach(&lock, client, token, NULL, err);

    if (status == HF_OK) {
        status = hf_release(lock, err);
        *unanswered = *unanswered || status < 0;
    }
    hf_free(lock);
    return status == HF_LOST && *unanswered ? HF_OK : status;
}

static int unlock(hf_client *client, const struct admin_options *options)
{
    hf_error err;
    bool     unanswered = false;
    int      status;

    do {
        status = try_unlock(client, options->operand, &unanswered, &err);
    } while (admin_retry(options, status, &err));
    int code = status == HF_OK ? CODE_OK : log_error(&err);
    if (code == CODE_STORE)
        log_message("the lock may still be held; run 'holdfast unlock' again, with -w to outlast a longer outage");
    return code;
}

int renew_main(int argc, char **argv)
{
    return admin_main(&(struct admin_command){"lfswE", help_renew, read_token, renew, STORE_NAMED}, argc, argv);
}

int unlock_main(int argc, char **argv)
{
    return admin_main(&(struct admin_command){"wE", help_unlock, check_unlock, unlock, STORE_NAMED}, argc, argv);
}
