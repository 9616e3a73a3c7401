/* SPDX-License-Identifier: MIT */
/* Whether this process runs in a container, whose files other replicas do not share. */
#ifndef CLI_CONTAINER_H
#define CLI_CONTAINER_H

/* Returns the name of a variable or a file that shows a container, or NULL on a plain machine. */
const char *container_sign(void);

#endif
