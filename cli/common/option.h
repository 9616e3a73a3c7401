/* SPDX-License-Identifier: MIT */
/* Reading the options of a subcommand. */
#ifndef CLI_OPTION_H
#define CLI_OPTION_H

#include <getopt.h>

/* Like getopt_long(), whose own message for an unknown option such as --url=URL would show the password. */
int option_next(int argc, char **argv, const char *letters, const struct option *options);

#endif
