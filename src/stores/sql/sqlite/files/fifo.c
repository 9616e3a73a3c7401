/* SPDX-License-Identifier: MIT */
/* The folder of FIFOs. See fifo.h. */
#include "stores/sql/sqlite/files/fifo.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/error.h"
#include "base/os/thread.h"

#define TEMP_PREFIX "new-"
#define TEMP_MAX_AGE_S 60
#define WRITE_OPTIONS (O_WRONLY | O_NONBLOCK | O_CLOEXEC | O_NOFOLLOW)

/* Members of the database's group can change any lock anyway, so a folder that one of them has recreated is trusted.
 * That does not apply if the parent folder is world-writable. */
static bool belongs_to_group(const hf__sqlite_path *path, const struct stat *folder)
{
    const mode_t group = S_IRGRP | S_IWGRP;
    struct stat  above;

    return (path->mode & group) == group && (folder->st_mode & group) == group && folder->st_gid == path->owner_group &&
           stat(path->folder, &above) == 0 && !(above.st_mode & S_IWOTH);
}

static bool is_trusted(const hf__sqlite_path *path, const struct stat *folder)
{
    if (folder->st_mode & S_IWOTH)
        return false;
    return folder->st_uid == geteuid() || folder->st_uid == path->owner || folder->st_uid == 0 ||
           belongs_to_group(path, folder);
}

/* The folder's creator may have died before it set the permissions. */
static bool lacks_permissions(const hf__sqlite_path *path, const struct stat *folder)
{
    mode_t wanted = path->mode & (S_IRWXU | S_IRWXG);

    return folder->st_uid == geteuid() && (folder->st_mode & wanted) != wanted;
}

static bool name_folder(hf__fifos *fifos, const hf__sqlite_path *path)
{
    return snprintf(fifos->folder, sizeof fifos->folder, "%s-clients", path->text) < (int)sizeof fifos->folder;
}

static int open_folder(hf__fifos *fifos, const hf__sqlite_path *path, hf_error *err)
{
    struct stat st;
    bool        made;

    if (!name_folder(fifos, path))
        return hf__fail(err, HF_EINVALID, "the path of the lock database is too long");
    made = mkdir(fifos->folder, 0700) == 0;
    if (!made && errno != EEXIST)
        return hf__fail_sys(err, errno == ENOSPC ? HF_EEXHAUSTED : HF_EREFUSED, errno, "cannot create the folder %s",
                            fifos->folder);
    fifos->dir_fd = open(fifos->folder, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fifos->dir_fd < 0 || fstat(fifos->dir_fd, &st) != 0)
        return hf__fail_sys(err, errno == EMFILE || errno == ENFILE ? HF_EEXHAUSTED : HF_EREFUSED, errno,
                            "cannot open the folder %s", fifos->folder);
    if ((made || lacks_permissions(path, &st)) && hf__sqlite_path_set_permissions(path, fifos->dir_fd, true) != 0)
        return hf__fail_sys(err, HF_EREFUSED, errno, "cannot set the permissions of the folder %s", fifos->folder);
    if (!is_trusted(path, &st))
        return hf__fail(err, HF_EREFUSED, "the folder %s belongs to another user or is world-writable; remove it",
                        fifos->folder);
    return HF_OK;
}

/* Creates the FIFO under a temporary name first; see fifo.h. */
static int make_fifo(hf__fifos *fifos, const hf__sqlite_path *path, const char *name)
{
    char        temp_name[sizeof TEMP_PREFIX + HF_ID_HEX];
    struct stat st;

    snprintf(temp_name, sizeof temp_name, TEMP_PREFIX "%s", name);
    if (mkfifoat(fifos->dir_fd, temp_name, 0600) != 0)
        return errno;
    fifos->read_fd = openat(fifos->dir_fd, temp_name, O_RDONLY | O_NONBLOCK | O_CLOEXEC | O_NOFOLLOW);
    if (fifos->read_fd >= 0)
        fifos->write_fd = openat(fifos->dir_fd, temp_name, WRITE_OPTIONS);
    if (fifos->write_fd < 0 || fstat(fifos->read_fd, &st) != 0 ||
        hf__sqlite_path_set_permissions(path, fifos->read_fd, false) != 0 ||
        renameat(fifos->dir_fd, temp_name, fifos->dir_fd, name) != 0) {
        int sys = errno;
        unlinkat(fifos->dir_fd, temp_name, 0);
        return sys;
    }
    fifos->self.device = (int64_t)st.st_dev;
    fifos->self.inode = (int64_t)st.st_ino;
    return 0;
}

static void open_spare(hf__fifos *fifos)
{
    int fd = fcntl(fifos->dir_fd, F_DUPFD_CLOEXEC, 0), none = -1;

    if (fd >= 0 && !atomic_compare_exchange_strong(&fifos->spare_fd, &none, fd))
        close(fd);
}

static bool close_spare(hf__fifos *fifos)
{
    int fd = atomic_exchange(&fifos->spare_fd, -1);

    return fd >= 0 && close(fd) == 0;
}

static void close_all(hf__fifos *fifos)
{
    if (fifos->read_fd >= 0)
        close(fifos->read_fd);
    if (fifos->write_fd >= 0)
        close(fifos->write_fd);
    if (fifos->dir_fd >= 0)
        close(fifos->dir_fd);
    close_spare(fifos);
    fifos->read_fd = fifos->write_fd = fifos->dir_fd = -1;
}

int hf__fifos_open(hf__fifos *fifos, const hf__sqlite_path *path, const hf_id *client, hf_error *err)
{
    char name[HF_ID_HEX];
    int  sys, status;

    memset(fifos, 0, sizeof *fifos);
    fifos->dir_fd = fifos->read_fd = fifos->write_fd = -1;
    atomic_init(&fifos->spare_fd, -1);
    fifos->self.client = *client;
    hf__id_hex(client, name);
    status = open_folder(fifos, path, err);
    snprintf(fifos->path, sizeof fifos->path, "%s/%s", fifos->folder, name);
    if (status == HF_OK && (sys = make_fifo(fifos, path, name)) != 0 && sys != ENOSPC && sys != EDQUOT)
        status = hf__fail_sys(err, sys == EMFILE || sys == ENFILE ? HF_EEXHAUSTED : HF_EREFUSED, sys,
                              "cannot create a FIFO in %s", fifos->folder);
    if (status == HF_OK)
        open_spare(fifos);
    else
        close_all(fifos);
    return status;
}

void hf__fifos_close(hf__fifos *fifos, bool leave)
{
    char name[HF_ID_HEX];

    if (fifos->dir_fd < 0)
        return;
    hf__id_hex(&fifos->self.client, name);
    if (!leave)
        unlinkat(fifos->dir_fd, name, 0);
    close_all(fifos);
}

static bool is_same_fifo(const struct stat *st, const hf__liveness *liveness)
{
    return S_ISFIFO(st->st_mode) && (int64_t)st->st_dev == liveness->device && (int64_t)st->st_ino == liveness->inode;
}

int hf__fifos_watch(const hf__fifos *fifos, const hf__liveness *liveness, hf__liveness_state *alive)
{
    char        name[HF_ID_HEX];
    struct stat st;
    int         fd;

    *alive = HF__UNSURE;
    if (liveness->inode == 0)
        return -1;
    hf__id_hex(&liveness->client, name);
    fd = openat(fifos->dir_fd, name, WRITE_OPTIONS);
    if (fd < 0) {
        if (errno == ENXIO && fstatat(fifos->dir_fd, name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
            is_same_fifo(&st, liveness))
            *alive = HF__DEAD;
        return -1;
    }
    if (fstat(fd, &st) != 0 || !is_same_fifo(&st, liveness)) {
        close(fd);
        return -1;
    }
    *alive = HF__ALIVE;
    return fd;
}

hf__liveness_state hf__fifos_alive(const hf__fifos *fifos, const hf__liveness *liveness)
{
    hf__liveness_state alive;
    int                fd;

    if (hf__id_equal(&liveness->client, &fifos->self.client))
        return HF__ALIVE;
    fd = hf__fifos_watch(fifos, liveness, &alive);
    if (fd >= 0)
        close(fd);
    return alive;
}

hf__liveness_state hf__fifos_wake(hf__fifos *fifos, const hf__liveness *liveness, const hf_id *claim)
{
    hf__liveness_state alive;
    int                fd;

    errno = 0;
    fd = hf__fifos_watch(fifos, liveness, &alive);
    if (fd < 0 && (errno == EMFILE || errno == ENFILE) && close_spare(fifos))
        fd = hf__fifos_watch(fifos, liveness, &alive);
    if (fd >= 0) {
        /* A full FIFO loses no wake: its reader then wakes all its waiters. */
        hf__write_without_sigpipe(fd, claim, sizeof *claim);
        close(fd);
    }
    if (atomic_load(&fifos->spare_fd) < 0)
        open_spare(fifos);
    return alive;
}

/* The age counts up to the folder's last change. This process's clock may differ from that of the files, as under
 * faketime. */
static void remove_stale_temp(const hf__fifos *fifos, const char *name)
{
    struct stat st, folder;

    if (fstatat(fifos->dir_fd, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && fstat(fifos->dir_fd, &folder) == 0 &&
        st.st_ctime + TEMP_MAX_AGE_S < folder.st_ctime)
        unlinkat(fifos->dir_fd, name, 0);
}

/* Probes the client whose FIFO has this name. After HF__UNSURE, errno has the reason. */
static hf__liveness_state probe_client(const hf__fifos *fifos, const char *name, hf__liveness *liveness)
{
    struct stat        st;
    hf__liveness_state alive;
    int                fd;

    errno = 0;
    if (!hf__id_parse(&liveness->client, name) || fstatat(fifos->dir_fd, name, &st, AT_SYMLINK_NOFOLLOW) != 0)
        return HF__UNSURE;
    liveness->device = (int64_t)st.st_dev;
    liveness->inode = (int64_t)st.st_ino;
    fd = hf__fifos_watch(fifos, liveness, &alive);
    if (fd >= 0)
        close(fd);
    return alive;
}

/* Returns NULL and sets errno on failure. */
static DIR *list_folder(const hf__fifos *fifos)
{
    int  fd = openat(fifos->dir_fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *dir = fd >= 0 ? fdopendir(fd) : NULL;

    if (dir == NULL && fd >= 0)
        close(fd);
    return dir;
}

size_t hf__fifos_dead(const hf__fifos *fifos, hf__liveness *clients, size_t max)
{
    DIR           *dir = list_folder(fifos);
    struct dirent *entry;
    size_t         count = 0;

    if (dir == NULL)
        return 0;
    while (count < max && (entry = readdir(dir)) != NULL) {
        if (strncmp(entry->d_name, TEMP_PREFIX, strlen(TEMP_PREFIX)) == 0)
            remove_stale_temp(fifos, entry->d_name);
        else if (probe_client(fifos, entry->d_name, &clients[count]) == HF__DEAD)
            count++;
    }
    closedir(dir);
    return count;
}

/* Searches for another live client. Returns 0, or the errno that prevented a probe. */
static int find_live_client(const hf__fifos *fifos, bool *found)
{
    DIR           *dir = list_folder(fifos);
    struct dirent *entry;
    hf__liveness   liveness;
    int            sys = dir == NULL ? errno : 0;

    *found = false;
    while (sys == 0 && !*found && (entry = readdir(dir)) != NULL) {
        hf__liveness_state alive = probe_client(fifos, entry->d_name, &liveness);
        *found = alive == HF__ALIVE && !hf__id_equal(&liveness.client, &fifos->self.client);
        if (alive == HF__UNSURE && (errno == EMFILE || errno == ENFILE || errno == ENOMEM))
            sys = errno;
    }
    if (dir != NULL)
        closedir(dir);
    return sys;
}

bool hf__fifos_alone(const hf__fifos *fifos)
{
    bool found;

    return find_live_client(fifos, &found) == 0 && !found;
}

int hf__fifos_any_alive(const hf__sqlite_path *path, bool *found, hf_error *err)
{
    hf__fifos fifos = {.dir_fd = -1};
    int       sys;

    *found = false;
    if (!name_folder(&fifos, path))
        return HF_OK; /* no client could have created the folder either */
    fifos.dir_fd = open(fifos.folder, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fifos.dir_fd < 0 && errno == ENOENT)
        return HF_OK;
    sys = fifos.dir_fd < 0 ? errno : find_live_client(&fifos, found);
    if (fifos.dir_fd >= 0)
        close(fifos.dir_fd);
    if (sys == 0)
        return HF_OK;
    return hf__fail_sys(err, sys == EMFILE || sys == ENFILE || sys == ENOMEM ? HF_EEXHAUSTED : HF_EREFUSED, sys,
                        "cannot check %s for live clients of the lock database", fifos.folder);
}

void hf__fifos_remove_dead(const hf__fifos *fifos, const hf__liveness *liveness)
{
    char name[HF_ID_HEX];

    if (hf__fifos_alive(fifos, liveness) != HF__DEAD)
        return;
    hf__id_hex(&liveness->client, name);
    unlinkat(fifos->dir_fd, name, 0);
}
