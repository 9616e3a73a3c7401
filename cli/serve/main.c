/* SPDX-License-Identifier: MIT */
/* Entry point of `holdfast` on systems where it has no other subcommand. */
#include <stdio.h>
#include <string.h>

#include "common/exit.h"
#include "common/subcommands.h"

int main(int argc, char **argv)
{
    if (argc > 1 && strcmp(argv[1], "serve") == 0)
        return serve_main(argc - 1, argv + 1);
    fputs("holdfast: this system has only 'holdfast serve'; the other subcommands need Linux\n", stderr);
    return CODE_USAGE;
}
