/* SPDX-License-Identifier: MIT */
/* The text of --notices. The build writes it from LICENSE, and from the file that HF_NOTICES names. */
#ifndef CLI_NOTICES_H
#define CLI_NOTICES_H

extern const unsigned char notices[];

#endif
