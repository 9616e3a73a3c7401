/* SPDX-License-Identifier: MIT */
/* See container.h. Files count as well as variables, because cron and sudo drop the variables. */
#include "common/container.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define SYSTEMD_FILE "/run/systemd/container"

/* Those of Kubernetes, Podman and LXC, ECS, Cloud Run's services and jobs, and Heroku. */
static const char *const variables[] = {"KUBERNETES_SERVICE_HOST",
                                        "container",
                                        "ECS_CONTAINER_METADATA_URI_V4",
                                        "K_SERVICE",
                                        "CLOUD_RUN_JOB",
                                        "DYNO",
                                        NULL};

static const char *const files[] = {"/.dockerenv", "/run/.containerenv",
                                    "/var/run/secrets/kubernetes.io/serviceaccount/namespace", NULL};

/* systemd counts WSL as a container, but it has no replicas. */
static bool systemd_sees_container(void)
{
    char  kind[16];
    FILE *file = fopen(SYSTEMD_FILE, "re");

    if (file == NULL)
        return false;
    bool found = fgets(kind, sizeof(kind), file) != NULL && strncmp(kind, "wsl", strlen("wsl")) != 0;
    fclose(file);
    return found;
}

const char *container_sign(void)
{
    struct stat file;

    for (const char *const *name = variables; *name != NULL; name++) {
        const char *value = getenv(*name);
        if (value != NULL && *value != '\0')
            return *name;
    }
    for (const char *const *path = files; *path != NULL; path++)
        if (stat(*path, &file) == 0 && S_ISREG(file.st_mode))
            return *path;
    return systemd_sees_container() ? SYSTEMD_FILE : NULL;
}
