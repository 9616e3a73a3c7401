/* SPDX-License-Identifier: MIT */
/*
 * systemd's notifications, as sd_notify(3) describes them. While the command runs, it reports its own readiness and
 * feeds the watchdog. At all other times this process does so.
 *
 * The functions do nothing without $NOTIFY_SOCKET, or if this process is only a helper of another service.
 */
#ifndef CLI_NOTIFY_H
#define CLI_NOTIFY_H

#include <stdbool.h>

/* Starts the thread that feeds the watchdog. Returns false and sets errno on failure. */
[[nodiscard]] bool notify_start(bool standby);
bool               notify_is_active(void);

/* Returns "NOTIFY_SOCKET=..." with the proxy of notify_proxy.h, or NULL if the command should inherit the variable. */
const char *notify_variable(void);

/* Sets the line of `systemctl status`. */
void notify_status(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Says that the service is ready, although its command has not started. */
void notify_standing_by(void);

/* Hands the watchdog to the command, or takes it back. */
void notify_set_running(bool running);

/* Passes the command's last messages on, and ends the thread. */
void notify_finish(void);

#endif
