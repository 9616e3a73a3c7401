/* SPDX-License-Identifier: MIT */
/* `holdfast guard`: reads or replaces a file, unless a later holder of the lock has used it. */
#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <holdfast/guard.h>

#include "common/exit.h"
#include "common/log.h"
#include "common/option.h"
#include "common/subcommands.h"

static const char help[] =
    "Usage: holdfast guard cat [options] FILE\n"
    "       holdfast guard replace [options] FILE [--] COMMAND [argument...]\n"
    "\n"
    "'cat' prints FILE. 'replace' runs COMMAND, which may read FILE, and replaces FILE with its output\n"
    "if it succeeds. Both exit with 79 if a later holder of the lock has used FILE.\n"
    "\n"
    "      --stamp STAMP   the stamp of the grant (default: $HOLDFAST_STAMP)\n"
    "  -h, --help          show this help\n"
    "\n"
    "For databases and Redis, see 'holdfast schema --guards' and holdfast-guards(7).\n";

typedef struct arguments {
    const char *stamp, *action, *path;
    char      **command;
} arguments;

/* Options may stand anywhere before the command. */
static int parse(int argc, char **argv, arguments *args)
{
    static const struct option options[] = {
        {"stamp", required_argument, NULL, 's'}, {"help", no_argument, NULL, 'h'}, {0}};
    const char **words[] = {&args->action, &args->path};
    size_t       count = 0;

    for (int option; (option = option_next(argc, argv, "-h", options)) != -1;) {
        if (option == 'h') {
            fputs(help, stdout);
            return CODE_OK;
        } else if (option == 's') {
            args->stamp = optarg;
        } else if (option != 1) {
            return log_help_hint("guard");
        } else if (count < 2) {
            *words[count++] = optarg;
        } else {
            optind--;
            break;
        }
    }
    args->command = argv + optind;
    return -1;
}

static int report(const hf_error *err)
{
    log_message("%s", err->text);
    return err->status == HF_STALE ? CODE_LOST : err->status == HF_EINVALID ? CODE_USAGE : CODE_SYSTEM;
}

static int report_no_stamp(void)
{
    const char *reason = getenv("HOLDFAST_NO_STAMP");

    return log_usage("guard", "%s",
                     reason != NULL ? reason : "no stamp: call this under 'holdfast run', or give --stamp");
}

static int cat(const char *path)
{
    char  block[65536];
    FILE *file = fopen(path, "re");

    if (file == NULL)
        return log_errno(path);
    for (size_t count; !ferror(stdout) && (count = fread(block, 1, sizeof block, file)) > 0;)
        fwrite(block, 1, count, stdout);
    int code = ferror(file) ? log_errno(path) : CODE_OK;
    fclose(file);
    return code;
}

static int run_into(int output, char **command)
{
    int status;

    signal(SIGCHLD, SIG_DFL); /* if the caller ignores it, the exit status would be lost */
    pid_t pid = fork();
    if (pid == 0) {
        if (dup2(output, STDOUT_FILENO) >= 0)
            execvp(command[0], command);
        int code = errno == ENOENT ? CODE_NOT_FOUND : CODE_CANNOT_RUN;
        log_errno(command[0]);
        _exit(code);
    }
    if (pid < 0 || waitpid(pid, &status, 0) < 0)
        return log_errno("cannot run the command");
    return WIFEXITED(status) ? WEXITSTATUS(status) : CODE_SIGNAL + WTERMSIG(status);
}

static int replace_from(int output, const arguments *args)
{
    struct stat file;
    hf_error    err;

    if (fstat(output, &file) != 0)
        return log_errno("cannot read the command's output");
    size_t size = (size_t)file.st_size;
    void  *data = size > 0 ? mmap(NULL, size, PROT_READ, MAP_PRIVATE, output, 0) : NULL;
    if (data == MAP_FAILED)
        return log_errno("cannot read the command's output");
    int status = hf_guard_replace(args->path, args->stamp, data, size, &err);
    if (data != NULL)
        munmap(data, size);
    return status == HF_OK ? CODE_OK : report(&err);
}

static int replace(const arguments *args)
{
    const char *folder = getenv("TMPDIR");
    char        path[PATH_MAX];

    snprintf(path, sizeof path, "%s/holdfast-XXXXXX", folder != NULL && folder[0] != '\0' ? folder : "/tmp");
    int output = mkostemp(path, O_CLOEXEC);
    if (output < 0)
        return log_errno("cannot create a file for the command's output in $TMPDIR or /tmp");
    unlink(path);
    int code = run_into(output, args->command);
    if (code == CODE_OK)
        code = replace_from(output, args);
    close(output);
    return code;
}

int guard_main(int argc, char **argv)
{
    arguments args = {.stamp = getenv("HOLDFAST_STAMP")};
    hf_error  err;

    int code = parse(argc, argv, &args);
    if (code >= 0)
        return code;
    if (args.path == NULL || strcmp(args.action, args.command[0] != NULL ? "replace" : "cat") != 0)
        return log_usage("guard", "expected 'cat FILE' or 'replace FILE -- COMMAND'");
    if (args.stamp == NULL || args.stamp[0] == '\0')
        return report_no_stamp();
    if (hf_guard_file(args.path, args.stamp, &err) != HF_OK)
        return report(&err);
    return args.command[0] != NULL ? replace(&args) : cat(args.path);
}
