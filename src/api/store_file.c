/* SPDX-License-Identifier: MIT */
/* Any doubt about the file is an error, because the local default would let a second holder in. The file may have a
 * password anywhere, so no message quotes it. */
#include "api/store_file.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/error.h"
#include "base/io/file.h"
#include "base/time/clock.h"
#include "base/unicode.h"
#include "base/url/url.h"
#include "base/url/url_paste.h"
#include "core/stores.h"

#define MACHINE_FOLDER "/etc/holdfast"
#define MACHINE_FILE MACHINE_FOLDER "/store"
#define TEXT_SIZE 65536
#define PIPE_WAIT_MS 5000
#define BLANKS " \t"

void hf__store_file_blame(const char *path, hf_error *err)
{
    char cause[sizeof err->text];

    if (err == NULL)
        return;
    memcpy(cause, err->text, sizeof cause);
    int sys = err->sys;
    hf__fail(err, err->status, "store file %s: %s", path, cause);
    err->sys = sys;
}

static bool is_missing(const char *path, int (*look)(const char *, struct stat *))
{
    struct stat info;

    return look(path, &info) != 0 && (errno == ENOENT || errno == ENOTDIR);
}

/* Returns NULL if there is surely no file. A symbolic link to nothing counts as one. */
static const char *find_file(void)
{
    const char *named = getenv("HOLDFAST_STORE_FILE");

    if (named != NULL && named[0] != '\0')
        return named;
    if (is_missing(MACHINE_FOLDER, stat))
        return is_missing(MACHINE_FOLDER, lstat) ? NULL : MACHINE_FILE;
    return is_missing(MACHINE_FILE, lstat) ? NULL : MACHINE_FILE;
}

/* Returns 0 or an errno value. */
static int read_all(const char *path, char text[TEXT_SIZE], size_t *length)
{
    int     fd = hf__file_open(path);
    ssize_t got = 0;

    if (fd < 0)
        return errno;
    hf__file_set_deadline(hf__after_ms(hf__now_us(), PIPE_WAIT_MS));
    while (*length < TEXT_SIZE && (got = hf__file_read(fd, text + *length, TEXT_SIZE - *length)) > 0)
        *length += (size_t)got;
    int error = got < 0 ? errno : *length == TEXT_SIZE ? EFBIG : 0;
    hf__file_set_deadline(0);
    close(fd);
    return error;
}

/* `text` is all zero. */
static int read_text(const char *path, char text[TEXT_SIZE], hf_error *err)
{
    size_t length = 0;
    int    error = read_all(path, text, &length);

    if (error == EACCES)
        return hf__fail(err, HF_EINVALID,
                        "permission denied; let this user enter its folder and read it, or set HOLDFAST_STORE");
    if (error != 0)
        return hf__fail_sys(err, HF_EINVALID, error, "cannot read the store's URL");
    if (strlen(text) != length)
        return hf__fail(err, HF_EINVALID, "it has NUL bytes, as UTF-16 does; save it as UTF-8");
    return HF_OK;
}

/* Removes the blanks around a line, and a comment. A '#' begins one unless it is inside a word or inside quotes. */
static char *strip(char *line)
{
    line += strspn(line, BLANKS);
    char *quote = line[0] == '"' || line[0] == '\'' ? strchr(line + 1, line[0]) : NULL;
    char *end = quote != NULL ? quote : line;

    while (*end != '\0' && !(*end == '#' && (end == line || strchr(BLANKS, end[-1]) != NULL)))
        end++;
    while (end > line && strchr(BLANKS, end[-1]) != NULL)
        end--;
    *end = '\0';
    return line;
}

static int find_url(char *text, char url[HF_URL_SIZE], hf_error *err)
{
    text = hf__skip_bom(text);
    while (text != NULL) {
        const char *line = strip(strsep(&text, "\r\n"));
        if (line[0] == '\0')
            continue;
        if (url[0] != '\0')
            return hf__fail(err, HF_EINVALID, "it has several lines; keep one URL, and begin comments with '#'");
        if (snprintf(url, HF_URL_SIZE, "%s", line) >= HF_URL_SIZE)
            return hf__fail(err, HF_EINVALID, "its URL is longer than %d bytes", HF_URL_SIZE - 1);
    }
    if (url[0] == '\0')
        return hf__fail(err, HF_EINVALID, "it has no URL; write the store's URL into it, or sqlite: for a local file");
    return HF_OK;
}

static bool is_relative(const hf_url *url)
{
    return strcmp(url->scheme, "sqlite") == 0 && url->path != NULL && url->path[0] != '\0' && url->path[0] != '/';
}

static int check_url(const char *text, hf_error *err)
{
    hf_url url;
    int    status = hf__url_parse_pasted(&url, text, hf__store_is_known, err);

    if (status != HF_OK)
        return status;
    if (hf__store_find(url.scheme, err, &status) != NULL && is_relative(&url))
        status = hf__fail(err, HF_EINVALID,
                          "a relative path would name another store in each folder; write the whole path, as in "
                          "sqlite:///var/lib/locks/locks.db");
    if (strcmp(url.scheme, "memory") == 0)
        status = hf__fail(err, HF_EINVALID, "memory: excludes no other process; name a server or an SQLite file");
    hf__url_finish(&url);
    return status;
}

static int read_url(const char *path, char url[HF_URL_SIZE], hf_error *err)
{
    char *text = calloc(1, TEXT_SIZE);

    if (text == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory");
    int status = read_text(path, text, err);
    if (status == HF_OK)
        status = find_url(text, url, err);
    explicit_bzero(text, TEXT_SIZE);
    free(text);
    return status == HF_OK ? check_url(url, err) : status;
}

int hf_read_store_file(char url[HF_URL_SIZE], const char **path, hf_error *err)
{
    if (url == NULL || path == NULL)
        return hf__fail(err, HF_EINVALID, "hf_read_store_file needs a place for the URL and one for the path");
    url[0] = '\0';
    *path = find_file();
    int status = *path != NULL ? read_url(*path, url, err) : HF_OK;
    if (status != HF_OK) {
        explicit_bzero(url, HF_URL_SIZE);
        hf__store_file_blame(*path, err);
    }
    return status;
}
