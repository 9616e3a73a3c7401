/* SPDX-License-Identifier: MIT */
/* For builds without ncurses. */
#include "monitor/screen.h"

#include "common/exit.h"
#include "common/log.h"

int screen_run(struct monitor_options *options)
{
    (void)options;
    log_message("this build has no live view, which needs ncurses (the package libncurses-dev); "
                "use 'watch holdfast top --once'");
    return CODE_USAGE;
}
