/* SPDX-License-Identifier: MIT */
/* `holdfast forget NAME`: removes the mark of `once`, so that the work runs again. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin/admin.h"
#include "common/help.h"
#include "common/job.h"
#include "common/log.h"
#include "common/mark.h"
#include "common/store.h"
#include "common/subcommands.h"
#include "common/text.h"

#define WAIT_MS 2000 /* for a caller that only looks at the mark; a run in progress may write a new one */

static int report(hf_client *client, const char *name, bool had_mark)
{
    char *escaped = text_escape(name, strlen(name)), *store = store_describe(client);
    int   code = escaped != NULL && store != NULL ? CODE_OK : log_errno("cannot print the outcome");

    if (code == CODE_OK)
        printf("%s: %s in store %s\n", escaped, had_mark ? "the mark was removed" : "no mark", store);
    if (code == CODE_OK && !had_mark)
        log_message(
            "a period that was run with --period stays done; to repeat it, add --force to that 'holdfast once'");
    free(escaped);
    free(store);
    return code;
}

/* A damaged mark may be missing from the listing, or fail it, and must be removed all the same. */
static int forget(hf_client *client, const struct admin_options *options)
{
    char     listed[HF_NAME_MAX + 1];
    hf_error err;
    int      status = job_find_mark(client, options->operand, listed, &err);

    if (store_is_down(status))
        return log_error(&err);
    const char *name = listed[0] != '\0' ? listed : options->operand;
    status = mark_forget(client, name, WAIT_MS, &err);
    if (status != HF_BUSY)
        return status == HF_OK ? report(client, name, listed[0] != '\0') : log_error(&err);
    log_message("%s; the mark stays, so try again when that run has ended", err.text);
    return CODE_BUSY;
}

static int check(struct admin_options *options)
{
    return options->operand != NULL ? -1 : log_usage("forget", "missing NAME of the work");
}

int forget_main(int argc, char **argv)
{
    return admin_main(&(struct admin_command){"", help_forget, check, forget, STORE_NAMED}, argc, argv);
}
