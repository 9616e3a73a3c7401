/* SPDX-License-Identifier: MIT */
/*
 * Each user has one file, since a sticky directory lets no user replace the file of another. The label `uid` keeps
 * their series apart. The file is also the state: a run reads it, adds its figures and replaces it, under flock().
 */
#include "common/run_metrics.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <math.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/exposition.h"
#include "common/log.h"

#define NAMES_MAX 200
#define IDLE_S (8 * 86400) /* in a full file, a new name displaces those idle this long; a weekly job stays */
#define TIMEOUT_S 5

enum field {
    FINISHED,
    ACQUIRED,
    FAILED,
    LOST,
    WAIT,
    HOLD,
    LAST_WAIT,
    LAST_HOLD,
    LAST_CODE,
    LAST_END,
    LAST_SUCCESS,
    LAST_LOSS,
    FIELDS
};

static const struct {
    const char *name, *help;
} families[FIELDS] = {
    [FINISHED] = {"holdfast_run_finished_total", "Runs that have ended, with or without the lock."},
    [ACQUIRED] = {"holdfast_run_acquired_total", "Runs that acquired the lock."},
    [FAILED] = {"holdfast_run_failed_total", "Runs that acquired the lock and did not succeed."},
    [LOST] = {"holdfast_run_lost_total", "Runs that lost the lock."},
    [WAIT] = {"holdfast_run_wait_seconds_total", "Time that all runs waited for the lock."},
    [HOLD] = {"holdfast_run_hold_seconds_total", "Time that all runs held the lock."},
    [LAST_WAIT] = {"holdfast_run_last_wait_seconds", "Time that the last run waited for the lock."},
    [LAST_HOLD] = {"holdfast_run_last_hold_seconds", "Time that the last run held the lock."},
    [LAST_CODE] = {"holdfast_run_last_exit_code", "Exit code of the last run."},
    [LAST_END] = {"holdfast_run_last_timestamp_seconds", "End of the last run."},
    [LAST_SUCCESS] = {"holdfast_run_last_success_timestamp_seconds", "End of the last successful command, or 0."},
    [LAST_LOSS] = {"holdfast_run_last_loss_timestamp_seconds", "End of the last run that lost the lock, or 0."},
};

struct row {
    char  *label;
    double values[FIELDS];
};

struct rows {
    struct row all[NAMES_MAX + 1]; /* one more for EXPOSITION_OTHER */
    size_t     count;
};

struct update {
    char               directory[PATH_MAX];
    char               name[HF_NAME_MAX + 1];
    struct run_figures figures;
    int                error;
};

static struct row *find_row(struct rows *rows, const char *label)
{
    for (size_t i = 0; i < rows->count; i++)
        if (strcmp(rows->all[i].label, label) == 0)
            return &rows->all[i];
    return NULL;
}

static bool is_full(struct rows *rows)
{
    return rows->count - (find_row(rows, EXPOSITION_OTHER) != NULL) >= NAMES_MAX;
}

/* Finds or adds the row that counts a label. Returns NULL if out of memory. */
static struct row *row_for(struct rows *rows, const char *label)
{
    struct row *row = find_row(rows, label);

    if (row == NULL && is_full(rows)) {
        label = EXPOSITION_OTHER;
        row = find_row(rows, label);
    }
    if (row != NULL)
        return row;
    rows->all[rows->count] = (struct row){.label = strdup(label)};
    return rows->all[rows->count].label != NULL ? &rows->all[rows->count++] : NULL;
}

static void drop_idle_rows(struct rows *rows, double now_s)
{
    size_t kept = 0;

    for (size_t i = 0; i < rows->count; i++) {
        if (now_s - rows->all[i].values[LAST_END] > IDLE_S)
            free(rows->all[i].label);
        else
            rows->all[kept++] = rows->all[i];
    }
    rows->count = kept;
}

/* Reads a sample of print_rows() and skips any other line. Returns false if out of memory. */
static bool parse_line(struct rows *rows, char *line)
{
    char   family[64], *quote = strrchr(line, '"');
    int    label_at = 0;
    double value;

    if (sscanf(line, "%63[a-z_]{uid=\"%*u\",name=\"%n", family, &label_at) != 1 || label_at == 0 ||
        quote < line + label_at || sscanf(quote, "\"} %lf", &value) != 1 || !isfinite(value) || value < 0)
        return true;
    *quote = '\0';
    for (enum field field = 0; field < FIELDS; field++) {
        if (strcmp(family, families[field].name) != 0 || !exposition_is_label(line + label_at))
            continue;
        struct row *row = row_for(rows, line + label_at);
        if (row == NULL)
            return false;
        row->values[field] = value;
    }
    return true;
}

static int read_rows(struct rows *rows, const char *path)
{
    char  line[HF_NAME_MAX * 6];
    FILE *file = fopen(path, "re");
    int   error = 0;

    if (file == NULL)
        return errno == ENOENT ? 0 : errno;
    while (error == 0 && fgets(line, sizeof(line), file) != NULL)
        error = parse_line(rows, line) ? 0 : ENOMEM;
    if (ferror(file))
        error = errno;
    fclose(file);
    return error;
}

static void print_rows(FILE *out, const void *arg)
{
    const struct rows *rows = arg;
    unsigned           uid = geteuid();

    for (enum field field = 0; field < FIELDS; field++) {
        exposition_family(out, families[field].name, families[field].help);
        for (const struct row *row = rows->all; row < rows->all + rows->count; row++)
            fprintf(out, "%s{uid=\"%u\",name=\"%s\"} " EXPOSITION_NUMBER "\n", families[field].name, uid, row->label,
                    row->values[field]);
    }
}

static void add_figures(double *values, const struct run_figures *run, double now_s)
{
    bool succeeded = run->acquired && !run->lost && run->exit_code == 0;

    values[LAST_WAIT] = (double)run->waited_us / 1e6;
    values[LAST_HOLD] = (double)run->held_us / 1e6;
    values[LAST_CODE] = run->exit_code;
    values[LAST_END] = now_s;
    if (succeeded)
        values[LAST_SUCCESS] = now_s;
    if (run->lost)
        values[LAST_LOSS] = now_s;
    values[FINISHED] += 1;
    values[ACQUIRED] += run->acquired;
    values[FAILED] += run->acquired && !succeeded;
    values[LOST] += run->lost;
    values[WAIT] += values[LAST_WAIT];
    values[HOLD] += values[LAST_HOLD];
}

static int add_run(struct rows *rows, const struct update *update)
{
    double now_s = (double)time(NULL);
    char  *label = exposition_label(update->name, strlen(update->name));

    if (label == NULL)
        return ENOMEM;
    if (is_full(rows) && find_row(rows, label) == NULL)
        drop_idle_rows(rows, now_s);
    struct row *row = row_for(rows, label);
    free(label);
    if (row == NULL)
        return ENOMEM;
    add_figures(row->values, &update->figures, now_s);
    return 0;
}

static int rewrite_file(const struct update *update)
{
    struct rows rows = {0};
    char        path[PATH_MAX + 64];

    snprintf(path, sizeof(path), "%s/holdfast-run-%u.prom", update->directory, (unsigned)geteuid());
    int error = read_rows(&rows, path);
    if (error == 0)
        error = add_run(&rows, update);
    if (error == 0)
        error = exposition_save(path, print_rows, &rows);
    for (size_t i = 0; i < rows.count; i++)
        free(rows.all[i].label);
    return error;
}

static int lock_and_rewrite(const struct update *update)
{
    char path[PATH_MAX + 64];

    if (mkdir(update->directory, 0755) != 0 && errno != EEXIST)
        return errno;
    snprintf(path, sizeof(path), "%s/.holdfast-run-%u.lock", update->directory, (unsigned)geteuid());
    int fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd < 0)
        return errno;
    int error = flock(fd, LOCK_EX) == 0 ? rewrite_file(update) : errno;
    flock(fd, LOCK_UN); /* a child that was forked meanwhile shares the descriptor */
    close(fd);
    return error;
}

static void *update_main(void *arg)
{
    struct update *update = arg;
    sigset_t       all;

    /* With SIGXFSZ blocked, a file size limit fails the write and does not kill the process. */
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, NULL);
    update->error = lock_and_rewrite(update);
    return NULL;
}

/* A stopped run or a hung file system can block the update. So a thread does it, and is abandoned at the deadline. */
static int update_in_time(const char *directory, const char *name, const struct run_figures *figures)
{
    struct update  *update = malloc(sizeof(*update));
    struct timespec deadline;
    pthread_t       thread;

    if (update == NULL)
        return ENOMEM;
    snprintf(update->directory, sizeof(update->directory), "%s", directory);
    snprintf(update->name, sizeof(update->name), "%s", name);
    update->figures = *figures;
    clock_gettime(CLOCK_REALTIME, &deadline);
    deadline.tv_sec += TIMEOUT_S;
    int error = pthread_create(&thread, NULL, update_main, update);
    if (error == 0 && pthread_timedjoin_np(thread, NULL, &deadline) != 0) {
        pthread_detach(thread); /* it keeps `update` */
        return ETIMEDOUT;
    }
    if (error == 0)
        error = update->error;
    free(update);
    return error;
}

void run_metrics_record(const char *directory, const char *name, const struct run_figures *figures)
{
    int error = directory != NULL ? update_in_time(directory, name, figures) : 0;

    if (error != 0)
        log_message("cannot write metrics to %s: %s; the run itself is not affected", directory,
                    error == ETIMEDOUT ? "another run or the file system blocks the file" : strerror(error));
}
