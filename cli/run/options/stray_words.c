/* SPDX-License-Identifier: MIT */
/* See stray_words.h. */
#include "run/options/stray_words.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/job.h"
#include "common/log.h"
#include "common/text.h"

static bool is_executable(const char *path)
{
    struct stat file;

    return stat(path, &file) == 0 && S_ISREG(file.st_mode) && access(path, X_OK) == 0;
}

/* A path from the root or from "." counts even if it is missing, because an awaited work may create it. */
static bool is_program(const char *word)
{
    const char *folders = getenv("PATH");
    char        path[PATH_MAX];

    if (strchr(word, '/') != NULL)
        return word[0] == '/' || word[0] == '.' || is_executable(word);
    for (folders = folders != NULL ? folders : "/bin:/usr/bin";; folders++) {
        size_t length = strcspn(folders, ":");
        snprintf(path, sizeof(path), "%.*s%s%s", (int)length, folders, length > 0 ? "/" : "", word);
        if (is_executable(path))
            return true;
        folders += length;
        if (*folders == '\0')
            return false;
    }
}

static bool has_word(char *const *argv, const char *word)
{
    while (*argv != NULL && strcmp(*argv, word) != 0)
        argv++;
    return *argv != NULL;
}

static int refuse(const struct run_options *options, const char *finding)
{
    char *name = text_escape(options->name, strlen(options->name));
    char *word = text_escape(options->argv[0], strlen(options->argv[0]));
    int   code = log_usage("once",
                           "'%s' would be the NAME and '%s' the COMMAND, but that is %s; put options before NAME, give "
                           "each one value (repeat --after for each work), and put -- between NAME and COMMAND",
                           name != NULL ? name : "?", word != NULL ? word : "?", finding);

    free(name);
    free(word);
    return code;
}

/* The exit code is the one that the attempt to run such a command would give. */
static int refuse_option(const char *option)
{
    char *shown = text_escape(option, strlen(option));

    log_message("cannot run %s: %s; put options before the lock's name", shown != NULL ? shown : "the command",
                strerror(ENOENT));
    free(shown);
    return CODE_NOT_FOUND;
}

int stray_words_check_line(const struct run_options *options)
{
    char *const *argv = options->argv;

    if (options->mode != MODE_ONCE || !options->bare_command || is_program(argv[0]))
        return -1;
    if (argv[0][0] == '-')
        return refuse_option(argv[0]);
    if (has_word(argv, "--") || has_word(argv, "-c") || has_word(argv, "--command"))
        return refuse(options, "no program");
    return -1;
}

static bool note_mark(const hf_mark *mark, void *found)
{
    (void)mark;
    *(bool *)found = true;
    return false;
}

static bool is_work(hf_client *client, const char *name)
{
    hf_job job;
    bool   found = false;

    hf_list_marks(client, name, note_mark, &found, NULL);
    return found || (job_find(client, name, &job, NULL) == HF_OK && job.name_len > 0);
}

static bool is_awaited(const struct run_options *options, const char *name)
{
    for (size_t i = 0; i < options->work_count; i++)
        if (strcmp(options->works[i], name) == 0)
            return true;
    return false;
}

/* In a list, the word that was taken for NAME is a work. But a work may also be named after its program, as in
 * `once --after backup check backup --verify`. */
int stray_words_check_store(const struct run_options *options, hf_client *client)
{
    char *const *argv = options->argv;
    bool         runs = is_program(argv[0]);

    if (!options->bare_command || (runs && !has_word(argv, "--")) || is_awaited(options, argv[0]) ||
        !is_work(client, options->name))
        return -1;
    if (!runs && strchr(argv[0], '/') == NULL)
        return refuse(options, "no program");
    return is_work(client, argv[0]) ? refuse(options, "the name of a work") : -1;
}
