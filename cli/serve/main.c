/* SPDX-License-Identifier: MIT */
/* Entry point of `holdfast` on other systems than Linux, where it is only the agent. */
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include <holdfast.h>

#include "common/exit.h"
#include "common/notices.h"
#include "common/subcommands.h"

static const char usage[] = "Usage: holdfast serve\n"
                            "       holdfast self-test [URL]\n"
                            "       holdfast --help | --version | --notices\n"
                            "\n"
                            "  serve      hold locks for a client in Go, Node or Java, which starts it by itself\n"
                            "  self-test  check that locks work on this machine\n"
                            "\n"
                            "This build is for development. The other subcommands, such as 'run', need Linux.\n";

static bool is_either(const char *word, const char *one, const char *other)
{
    return strcmp(word, one) == 0 || strcmp(word, other) == 0;
}

static int print_text(const char *text)
{
    fputs(text, stdout);
    return CODE_OK;
}

static int print_version(void)
{
    uint32_t version = hf_version();

    printf("holdfast %u.%u.%u\nstores: %s\n", (unsigned)(version >> 16), (unsigned)(version >> 8 & 0xff),
           (unsigned)(version & 0xff), hf_schemes());
    return CODE_OK;
}

int main(int argc, char **argv)
{
    if (argc < 2) {
        fputs(usage, stderr);
        return CODE_USAGE;
    }
    if (strcmp(argv[1], "serve") == 0)
        return serve_main(argc - 1, argv + 1);
    if (strcmp(argv[1], "self-test") == 0)
        return self_test_main(argc - 1, argv + 1);
    if (is_either(argv[1], "--help", "-h"))
        return print_text(usage);
    if (is_either(argv[1], "--version", "-V"))
        return print_version();
    if (strcmp(argv[1], "--notices") == 0)
        return print_text((const char *)notices);
    fprintf(stderr, "holdfast: this build has no '%s'; most subcommands need Linux. See 'holdfast --help'\n",
            hf_redact_url(argv[1], strlen(argv[1]) + 1));
    return CODE_USAGE;
}
