/* SPDX-License-Identifier: MIT */
/* The user and the password of a store URL. They are given in the same ways for every store. */
#ifndef HF_BASE_LOGIN_H
#define HF_BASE_LOGIN_H

#include "base/url/password.h"
#include "base/url/url_options.h"

typedef struct hf__login {
    char         *user;     /* NULL: none */
    char         *password; /* NULL: none; of a file, its first line when the store was opened */
    char         *file_name;
    hf__password *file; /* NULL: the password is fixed */
} hf__login;

/* Fills a zeroed hf__login. */
extern const hf__url_option hf__login_options[];

/* Adds the URL's user:password@, which must agree with the options. Without a password, it reads the password file, or
 * else the environment variable. `url` and `variable` may be NULL. */
[[nodiscard]] int hf__login_settle(hf__login *login, const hf_url *url, const char *variable, hf_error *err);
void              hf__login_finish(hf__login *login); /* wipes the password */

/* Returns a copy of the password for a new connection ("" if there is none), or NULL if out of memory. Free it with
 * hf__password_wipe(). */
char *hf__login_password(const hf__login *login);

#endif
