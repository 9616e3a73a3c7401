/* SPDX-License-Identifier: MIT */
/* `holdfast show --follow NAME`: one line for the present holders, and one for each change. */
#ifndef CLI_FOLLOW_H
#define CLI_FOLLOW_H

#include "admin/admin.h"

/* Returns an exit code, and only after a failure that no retry can outlast. */
[[nodiscard]] int follow(hf_client *client, const struct admin_options *options);

#endif
