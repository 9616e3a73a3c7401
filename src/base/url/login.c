/* SPDX-License-Identifier: MIT */
/* See login.h. */
#include "base/url/login.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/url/url.h"

const hf__url_option hf__login_options[] = {
    {"user username", HF__AS_TEXT(hf__login, user)},
    {"password", HF__AS_TEXT(hf__login, password)},
    {"password-file", HF__AS_TEXT(hf__login, file_name)},
    {NULL},
};

static void drop_if_empty(char **field)
{
    if (*field == NULL || (*field)[0] != '\0')
        return;
    free(*field);
    *field = NULL;
}

static int take(char **field, const char *text, const char *name, hf_error *err)
{
    if (text == NULL || (*field != NULL && (text[0] == '\0' || strcmp(*field, text) == 0)))
        return HF_OK;
    drop_if_empty(field);
    if (*field != NULL)
        return hf__fail(err, HF_EINVALID, "the store URL has one %s before its '@' and another in %s=; remove one",
                        name, name);
    return (*field = strdup(text)) != NULL ? HF_OK : hf__url_no_memory(err);
}

static int open_file(hf__login *login, hf_error *err)
{
    int status = hf__password_open(&login->file, login->file_name, err);

    if (status != HF_OK)
        return status;
    return (login->password = hf__password_get(login->file)) != NULL ? HF_OK : hf__url_no_memory(err);
}

int hf__login_settle(hf__login *login, const hf_url *url, const char *variable, hf_error *err)
{
    const char *from_env = variable != NULL ? getenv(variable) : NULL;
    bool        is_in_env = from_env != NULL && from_env[0] != '\0';
    int         status = HF_OK;

    if (url != NULL && (status = take(&login->user, url->user, "user", err)) == HF_OK)
        status = take(&login->password, url->password, "password", err);
    drop_if_empty(&login->user);
    if (login->user == NULL || login->file_name != NULL || is_in_env) /* otherwise the user logs in without one */
        drop_if_empty(&login->password);
    if (status != HF_OK || login->password != NULL)
        return status;
    if (login->file_name != NULL)
        return open_file(login, err);
    return is_in_env ? take(&login->password, from_env, "password", err) : HF_OK;
}

void hf__login_finish(hf__login *login)
{
    free(login->user);
    hf__password_wipe(login->password);
    free(login->file_name);
    hf__password_close(login->file);
    memset(login, 0, sizeof *login);
}

char *hf__login_password(const hf__login *login)
{
    if (login->file != NULL)
        return hf__password_get(login->file);
    return strdup(login->password != NULL ? login->password : "");
}
