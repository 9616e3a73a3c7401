/* SPDX-License-Identifier: MIT */
/* Removes store passwords from the argument list and the environment, where other processes could read them. */
#ifndef CLI_SECRET_H
#define CLI_SECRET_H

#include <stdbool.h>

/* Returns a complete copy of the URL, and removes the password from `url` itself. Returns NULL if out of memory. */
char *secret_take(char *url);

/* Also removes a password that a typo has misplaced. The result is for display, and may no longer name the store. */
void secret_remove(char *url);

/* Returns true if the URL has a password that is not empty. */
bool secret_is_in(const char *url);

/* Applies secret_take() to $HOLDFAST_STORE, so that no child inherits the password. Returns NULL if it is unset. */
char *secret_take_environment(void);

/* Wipes the password variables. Call it after the store has been opened. */
void secret_wipe_environment(void);

/* Returns true if an outer `holdfast run` appears to have removed the password from the URL (which may be NULL) or
 * from a password variable. */
bool secret_was_removed(char *url);

/* Returns the URL with a parameter such as "break=polite" appended, or NULL if out of memory. Wipes and frees `url`. */
char *secret_append_parameter(char *url, const char *parameter);

/* Wipes and frees a URL that one of the functions above returned. Accepts NULL. */
void secret_free(char *url);

#endif
