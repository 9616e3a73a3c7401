/* SPDX-License-Identifier: MIT */
/*
 * A password kept in a file. The file is reread for each connection, so that passwords and tokens can be rotated.
 * While the file is unreadable or empty, the previous password is used.
 *
 * The internal mutex is a leaf: it may be locked under any other, and no other is locked under it.
 */
#ifndef HF_BASE_PASSWORD_H
#define HF_BASE_PASSWORD_H

#include <holdfast.h>

typedef struct hf__password hf__password;

/* Reads the first line of the file. HF_OK, HF_EINVALID (the file cannot be read, or its line is too long or
 * has NUL bytes), HF_EEXHAUSTED. */
[[nodiscard]] int hf__password_open(hf__password **password, const char *path, hf_error *err);
void              hf__password_close(hf__password *password); /* wipes the password; NULL is allowed */

/* Returns a copy of the current password, or NULL if out of memory. Free it with hf__password_wipe(). */
char *hf__password_get(hf__password *password);
void  hf__password_wipe(char *text); /* NULL is allowed */

/* Returns a hint about a likely mistake in the password, or NULL. Stores report it when a login is refused. */
const char *hf__password_hint(const char *text);

#endif
