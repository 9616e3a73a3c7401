/* SPDX-License-Identifier: MIT */
/* The memory store, shared by the threads of one process. Only process faults apply. */
#include "bed.h"

static bool begin(const bed_order *order, bed_place *place)
{
    return bed_url(place->url, order, "memory:");
}

const bed bed_memory = {
    .name = "memory",
    .about = "the threads of one process",
    .solo = true,
    .begin = begin,
};
