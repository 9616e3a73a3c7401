/* SPDX-License-Identifier: MIT */
#ifndef SETTLEMENT_DIE_H
#define SETTLEMENT_DIE_H

#include <stdbool.h>

/* Prints the message and exits with code 2. */
__attribute__((format(printf, 1, 2), noreturn)) void die(const char *format, ...);

#endif
