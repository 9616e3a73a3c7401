/* SPDX-License-Identifier: MIT */
/*
 * In `once --after a b c sales -- report`, the option takes only "a". So "b" becomes the name, and the rest becomes the
 * command. If the work "b" is done, such a call would exit with 0 and run nothing. The same happens after any other
 * option with several values, and with an option after the name.
 *
 * `once NAME git log -- file` has the same shape and is right, so a line is refused only on further evidence.
 */
#ifndef CLI_STRAY_WORDS_H
#define CLI_STRAY_WORDS_H

#include <holdfast.h>

#include "run/options/options.h"

/* Both return -1 to continue, or an exit code. The first needs no store. The second is for a call with --after, whose
 * command may be the name of a further work. */
[[nodiscard]] int stray_words_check_line(const struct run_options *options);
[[nodiscard]] int stray_words_check_store(const struct run_options *options, hf_client *client);

#endif
