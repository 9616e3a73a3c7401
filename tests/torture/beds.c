/* SPDX-License-Identifier: MIT */
/* The fixtures of this build. CMake generates the list. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "bed.h"

#define BED(name) extern const bed bed_##name;
#include "beds_built.h"
#undef BED

static const bed *const beds[] = {
#define BED(name) &bed_##name,
#include "beds_built.h"
#undef BED
    NULL,
};

const bed *bed_at(int i)
{
    return beds[i];
}

const bed *bed_find(const char *name)
{
    for (int i = 0; beds[i]; i++)
        if (strcmp(beds[i]->name, name) == 0)
            return beds[i];
    return NULL;
}

bool bed_url(char *url, const bed_order *order, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    int used = vsnprintf(url, PLACE_URL, format, args);
    va_end(args);
    if (used < 0 || used >= PLACE_URL)
        return false;
    if (*order->query == '\0')
        return true;
    return snprintf(url + used, (size_t)(PLACE_URL - used), "%c%s", strchr(url, '?') ? '&' : '?', order->query) <
           PLACE_URL - used;
}

/* ------------------------------------------------------------------ an existing store (--store) --------------- */

static const char *user_url;

static bool user_begin(const bed_order *order, bed_place *place)
{
    return bed_url(place->url, order, "%s", user_url);
}

static const bed user = {.name = "a store of yours", .about = "", .begin = user_begin};

const bed *bed_of_user(const char *url)
{
    user_url = url;
    return &user;
}
