/* SPDX-License-Identifier: MIT */
/*
 * Maps lock names to node paths and back. Pure functions.
 *
 * A slash in a name separates components, so "jobs/nightly" is the node /jobs/nightly, where other libraries find
 * it. This store calls such a parent node a folder. Anything that ZooKeeper forbids in a path is written as %HH:
 * control characters, invalid UTF-8, empty and dot components, and the reserved /zookeeper. So is '%' itself, which
 * makes the mapping one-to-one.
 */
#ifndef HF_ZOOKEEPER_PROTOCOL_PATH_H
#define HF_ZOOKEEPER_PROTOCOL_PATH_H

#include <stdbool.h>
#include <stddef.h>

/* True if `path` is "" or a path such as "/a/b" that the servers accept. */
bool hf__zk_path_is_valid(const char *path);

/* The path of a name below `root` ("" or "/a/b"). The caller frees it. NULL: out of memory. */
char *hf__zk_path(const char *root, const char *name, size_t name_len);

/* The same as one child of `dir`: all slashes of the name are escaped. */
char *hf__zk_flat_path(const char *dir, const char *name, size_t name_len);

/* Writes the name for a path below `root`, at most `size` bytes. Returns its length, or 0 if the path has no name. */
size_t hf__zk_name(const char *root, const char *path, char *name, size_t size);

/* The queue folder of a Kazoo semaphore: "/dir-__lock__". The caller frees it. NULL: out of memory. */
char *hf__zk_kazoo_queue_dir(const char *dir);

/* The length of the semaphore's path within such a queue path; 0 for any other path. */
size_t hf__zk_kazoo_semaphore_len(const char *dir);

/* Returns "dir/child". The caller frees it. NULL: out of memory. */
char *hf__zk_join(const char *dir, const char *child);

/* "/dir/child" -> "child" */
const char *hf__zk_basename(const char *path);

/* The number of components in a path. */
size_t hf__zk_depth(const char *path);

#endif
