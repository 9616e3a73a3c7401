/* SPDX-License-Identifier: MIT */
/*
 * A private file system that a test can freeze, as if its disk had stalled. It is an ext4 image on a loop device,
 * mounted in a new mount namespace of the calling thread. A helper process thaws it when the test ends in any way.
 */
#ifndef HF_TESTS_LOOP_DISK_H
#define HF_TESTS_LOOP_DISK_H

#include <stdbool.h>
#include <sys/types.h>

typedef struct loop_disk {
    bool mounted;
    int  root;   /* the file system's root folder */
    int  helper; /* closing this socket ends the helper */
    char path[4200];
} loop_disk;

/* Mounts a new file system at the new folder `parent`/`name`. That needs root, mkfs.ext4 and a free loop device.
 * Without them it prints a note and returns false, and the folder is an ordinary one. */
bool loop_disk_mount(loop_disk *disk, const char *parent, const char *name);

/* These do nothing unless the disk is mounted. Thaw a disk before killing a process that writes to it. */
bool loop_disk_freeze(const loop_disk *disk);
void loop_disk_thaw(const loop_disk *disk);
void loop_disk_end(loop_disk *disk);

#endif
