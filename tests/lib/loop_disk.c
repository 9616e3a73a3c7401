/* SPDX-License-Identifier: MIT */
#include "lib/loop_disk.h"

#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "lib/program.h"
#include "lib/server.h"

/* FIFREEZE and FITHAW. <linux/fs.h> conflicts with <sys/mount.h>, and musl does not have it. */
#define FREEZE ((int)_IOWR('X', 119, int))
#define THAW ((int)_IOWR('X', 120, int))

static bool create(const loop_disk *disk, const char *parent)
{
    const char *script = "PATH=$PATH:/usr/sbin:/sbin; truncate -s 512M \"$0.img\" && "
                         "mkfs.ext4 -q -O ^has_journal \"$0.img\" && mount -o loop \"$0.img\" \"$0\"";
    const char *argv[] = {"sh", "-c", script, disk->path, NULL};

    return mkdir(disk->path, 0700) == 0 && unshare(CLONE_NEWNS) == 0 &&
           mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0 &&
           program_wait(server_spawn(&(server_process){.argv = argv, .folder = parent})) == 0;
}

/* Freezing any other file system could hang the machine. */
static bool is_on_own_image(const loop_disk *disk)
{
    char        path[100], expected[sizeof disk->path + 8], backing[sizeof expected];
    struct stat root;
    FILE       *file;

    if (fstat(disk->root, &root) != 0)
        return false;
    snprintf(path, sizeof path, "/sys/dev/block/%u:%u/loop/backing_file", major(root.st_dev), minor(root.st_dev));
    snprintf(expected, sizeof expected, "%s.img\n", disk->path);
    if ((file = fopen(path, "re")) == NULL)
        return false;
    bool same = fgets(backing, sizeof backing, file) != NULL && strcmp(backing, expected) == 0;
    fclose(file);
    return same;
}

/* The helper is an orphan in its own session, so it survives a kill of the test's process tree or group. */
static void run_helper(int root, int test)
{
    sigset_t all;
    char     byte;

    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, NULL);
    if (setsid() < 0 || fork() != 0 || dup2(test, 0) < 0 || dup2(root, 1) < 0 ||
        syscall(SYS_close_range, 2, ~0U, 0) != 0)
        _exit(0);
    if (write(0, "", 1) == 1)
        while (read(0, &byte, 1) > 0)
            continue;
    ioctl(1, THAW, 0);
    _exit(0);
}

static bool start_helper(loop_disk *disk)
{
    int  ends[2];
    char byte;

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return false;
    pid_t pid = fork();
    if (pid == 0)
        run_helper(disk->root, ends[1]);
    close(ends[1]);
    disk->helper = ends[0];
    return pid > 0 && program_wait(pid) == 0 && read(disk->helper, &byte, 1) == 1;
}

bool loop_disk_mount(loop_disk *disk, const char *parent, const char *name)
{
    snprintf(disk->path, sizeof disk->path, "%s/%s", parent, name);
    bool created = create(disk, parent);
    disk->root = created ? open(disk->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    disk->mounted = created && is_on_own_image(disk) && start_helper(disk);
    if (disk->mounted)
        return true;
    if (created)
        umount2(disk->path, MNT_DETACH);
    fprintf(stderr, "no disk can be stalled here: that needs root, mkfs.ext4 and a free loop device\n");
    return false;
}

bool loop_disk_freeze(const loop_disk *disk)
{
    return disk->mounted && is_on_own_image(disk) && ioctl(disk->root, FREEZE, 0) == 0;
}

void loop_disk_thaw(const loop_disk *disk)
{
    if (disk->mounted)
        ioctl(disk->root, THAW, 0);
}

void loop_disk_end(loop_disk *disk)
{
    if (!disk->mounted)
        return;
    loop_disk_thaw(disk);
    close(disk->helper);
    close(disk->root);
    umount2(disk->path, MNT_DETACH);
    disk->mounted = false;
}
