/* SPDX-License-Identifier: MIT */
/* Where a guarded file and its stamps are, and who may use them. */
#ifndef HF_GUARDS_LOCATION_H
#define HF_GUARDS_LOCATION_H

#include <limits.h>
#include <sys/stat.h>

#include <holdfast.h>

typedef struct hf__location {
    char        path[PATH_MAX]; /* of the file; its last part is no symbolic link */
    const char *name;           /* that last part */
    bool        exists;
    struct stat file;   /* if it exists */
    int         parent; /* the folder that holds the file */
    int         stamps; /* the folder ".<name>.guard" in it */
} hf__location;

/* Creates the folder of stamps if it is missing. Call hf__location_close() whatever this returns. */
[[nodiscard]] int hf__location_open(hf__location *location, const char *path, hf_error *err);
void              hf__location_close(hf__location *location);

/* Gives `fd` the owner and the permissions of the file. Returns false and sets errno on failure. */
bool hf__location_copy_access(const hf__location *location, int fd);

/* Reports errno as "cannot <action> <path>". */
[[nodiscard]] int hf__location_fail(const hf__location *location, const char *action, hf_error *err);

#endif
