/* SPDX-License-Identifier: MIT */
/* Prints the --help text of each subcommand. */
#ifndef CLI_HELP_H
#define CLI_HELP_H

void help_store(void); /* the paragraph about the store URL */

void help_run(void);
void help_once(void);
void help_wait(void);
void help_jobs(void);
void help_lock(void);
void help_renew(void);
void help_unlock(void);
void help_ls(void);
void help_show(void);
void help_break(void);
void help_forget(void);
void help_doctor(void);
void help_probe(void);
void help_top(void);
void help_metrics(void);
void help_bench(void);
void help_schema(void);

#endif
