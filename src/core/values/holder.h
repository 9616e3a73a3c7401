/* SPDX-License-Identifier: MIT */
/* A holder, as messages show it. */
#ifndef HF_CORE_HOLDER_H
#define HF_CORE_HOLDER_H

#include <holdfast.h>

#define HF_SHOWN_HOLDER 300

/* Formats the known parts of "HOST pid 12 PROGRAM (NOTE) PREPOSITION TIME". */
void hf__holder_show(const hf_holder *holder, const char *preposition, char text[HF_SHOWN_HOLDER]);

#endif
