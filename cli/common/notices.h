/* SPDX-License-Identifier: MIT */
/* The text of --notices: LICENSE, and the file that CMake's option HF_NOTICES names. */
#ifndef CLI_NOTICES_H
#define CLI_NOTICES_H

extern const unsigned char notices[];

#endif
