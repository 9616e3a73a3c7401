/* SPDX-License-Identifier: MIT */
/* See path.h. */
#include "stores/zookeeper/protocol/path.h"

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/hex.h"
#include "stores/zookeeper/protocol/queue.h"

/* Decodes the UTF-8 sequence at `s`. Sets *used to its length, or to 0 if it is invalid. */
static unsigned decode(const unsigned char *s, size_t len, size_t *used)
{
    static const unsigned min_code[] = {0, 0, 0x80, 0x800, 0x10000};
    size_t                n = s[0] < 0x80 ? 1 : s[0] >> 5 == 6 ? 2 : s[0] >> 4 == 14 ? 3 : s[0] >> 3 == 30 ? 4 : 0;
    unsigned              code;

    *used = 0;
    if (n == 0 || n > len)
        return 0;
    code = n == 1 ? s[0] : s[0] & (0xffU >> (n + 1));
    for (size_t i = 1; i < n; i++) {
        if (s[i] >> 6 != 2)
            return 0;
        code = code << 6 | (s[i] & 0x3fU);
    }
    if (code < min_code[n] || code > 0x10ffff)
        return 0;
    *used = n;
    return code;
}

/* Follows the server's path check. That check also rejects code points beyond the basic plane, because Java stores
 * them as surrogates. */
static bool is_allowed(unsigned code)
{
    if (code < 0x20 || code == '%' || (code >= 0x7f && code <= 0x9f))
        return false;
    return code < 0xd800 || (code > 0xf8ff && code < 0xfff0);
}

static bool is_valid_component(const char *component, size_t len)
{
    if (len == 0 || (len <= 2 && strspn(component, ".") >= len))
        return false;
    for (size_t i = 0, used; i < len; i += used) {
        unsigned code = decode((const unsigned char *)component + i, len - i, &used);
        if (used == 0 || !(is_allowed(code) || code == '%'))
            return false;
    }
    return true;
}

bool hf__zk_path_is_valid(const char *path)
{
    while (*path == '/') {
        size_t len = strcspn(path + 1, "/");
        if (!is_valid_component(path + 1, len))
            return false;
        path += 1 + len;
    }
    return *path == '\0';
}

/* The index of a byte that is legal in a path but must be escaped here, or `len` if there is none. It is the first
 * byte of ".", ".." and the reserved "zookeeper". It is the last byte of a component that looks like a contender,
 * since contenders are recognized by their ending. */
static size_t special_at(const char *component, size_t len, bool first)
{
    if ((len == 1 || len == 2) && component[0] == '.' && component[len - 1] == '.')
        return 0;
    if (first && len == 9 && memcmp(component, "zookeeper", 9) == 0)
        return 0;
    return hf__zk_is_contender(component, len) ? len - 1 : len;
}

static char *put_escaped(char *to, unsigned char byte)
{
    *to++ = '%';
    *to++ = HF_HEX_UPPER[byte >> 4];
    *to++ = HF_HEX_UPPER[byte & 15];
    return to;
}

/* Writes one component. Any slashes in it are escaped. */
static char *put_component(char *to, const char *from, size_t len, bool first)
{
    size_t special = special_at(from, len, first);

    for (size_t i = 0; i < len;) {
        size_t   used;
        unsigned code = decode((const unsigned char *)from + i, len - i, &used);
        if (used == 0 || !is_allowed(code) || code == '/' || i == special) {
            to = put_escaped(to, (unsigned char)from[i++]);
        } else {
            memcpy(to, from + i, used);
            to += used;
            i += used;
        }
    }
    return to;
}

static bool separates(const char *name, size_t len, size_t at)
{
    return at < len && name[at] == '/' && at > 0 && at + 1 < len && name[at - 1] != '/';
}

/* A slash that would produce an empty component belongs to the next component, or to the last one. */
static size_t component_len(const char *name, size_t len, size_t from)
{
    size_t at = from;

    while (at < len && !(at > from && separates(name, len, at)))
        at++;
    return at - from;
}

char *hf__zk_path(const char *root, const char *name, size_t name_len)
{
    size_t root_len = strlen(root);
    char  *path = malloc(root_len + 1 + 3 * name_len + 1), *to = path;

    if (path == NULL)
        return NULL;
    memcpy(to, root, root_len);
    to += root_len;
    for (size_t from = 0; from < name_len;) {
        size_t len = component_len(name, name_len, from);
        *to++ = '/';
        to = put_component(to, name + from, len, from == 0 && root_len == 0);
        from += len;
        if (from < name_len)
            from++; /* skip the separator */
    }
    *to = '\0';
    return path;
}

char *hf__zk_flat_path(const char *dir, const char *name, size_t name_len)
{
    char *path = malloc(strlen(dir) + 1 + 3 * name_len + 1);

    if (path != NULL)
        *put_component(path + sprintf(path, "%s/", dir), name, name_len, false) = '\0';
    return path;
}

size_t hf__zk_name(const char *root, const char *path, char *name, size_t size)
{
    size_t root_len = strlen(root), len = 0;

    if (strncmp(path, root, root_len) != 0 || path[root_len] != '/')
        return 0;
    for (const char *c = path + root_len + 1; *c != '\0'; c++) {
        char byte = *c;
        if (*c == '%') {
            if (strspn(c + 1, HF_HEX_UPPER) < 2 || !hf__hex_read(&byte, 1, c + 1))
                return 0;
            c += 2;
        }
        if (len == size || byte == 0)
            return 0;
        name[len++] = byte;
    }
    return len;
}

static const char kazoo_queue_suffix[] = "-__lock__";

char *hf__zk_kazoo_queue_dir(const char *dir)
{
    size_t len = strlen(dir) + sizeof kazoo_queue_suffix;
    char  *path = malloc(len);

    if (path != NULL)
        snprintf(path, len, "%s%s", dir, kazoo_queue_suffix);
    return path;
}

size_t hf__zk_kazoo_semaphore_len(const char *dir)
{
    size_t len = strlen(dir), tail = sizeof kazoo_queue_suffix - 1;

    return len > tail + 1 && strcmp(dir + len - tail, kazoo_queue_suffix) == 0 && dir[len - tail - 1] != '/'
               ? len - tail
               : 0;
}

char *hf__zk_join(const char *dir, const char *child)
{
    size_t dir_len = strlen(dir), len = dir_len + 1 + strlen(child) + 1;
    char  *path = malloc(len);

    if (path != NULL)
        snprintf(path, len, "%s/%s", dir, child);
    return path;
}

const char *hf__zk_basename(const char *path)
{
    const char *slash = path != NULL ? strrchr(path, '/') : NULL;

    return slash != NULL ? slash + 1 : path;
}

size_t hf__zk_depth(const char *path)
{
    size_t depth = 0;

    for (; *path != '\0'; path++)
        depth += *path == '/';
    return depth;
}
