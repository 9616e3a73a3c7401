/* SPDX-License-Identifier: MIT */
/* See option.h. */
#include "common/option.h"

#include <stdio.h>
#include <string.h>

#include "common/log.h"

int option_next(int argc, char **argv, const char *letters, const struct option *options)
{
    char shown[HF_URL_SIZE];
    int  next = optind;

    while (next < argc && (argv[next][0] != '-' || argv[next][1] == '\0'))
        next++;
    const char *argument = next < argc ? argv[next] : "";
    snprintf(shown, sizeof(shown), "%s", argument);
    opterr = strcmp(hf_redact(hf_redact_url(shown, sizeof(shown)), sizeof(shown)), argument) == 0;

    int option = getopt_long(argc, argv, letters, options, NULL);
    if (option == '?' && !opterr)
        log_message("invalid option '%s'", shown);
    return option;
}
