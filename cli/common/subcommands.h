/* SPDX-License-Identifier: MIT */
/* The subcommands. Each receives its own name as argv[0] and returns the exit code. */
#ifndef CLI_SUBCOMMANDS_H
#define CLI_SUBCOMMANDS_H

int run_main(int argc, char **argv); /* also `once` */
int wait_main(int argc, char **argv);
int jobs_main(int argc, char **argv);
int lock_main(int argc, char **argv);
int renew_main(int argc, char **argv);
int unlock_main(int argc, char **argv);
int guard_main(int argc, char **argv);
int ls_main(int argc, char **argv);
int show_main(int argc, char **argv);
int break_main(int argc, char **argv);
int forget_main(int argc, char **argv);
int doctor_main(int argc, char **argv);
int probe_main(int argc, char **argv);
int top_main(int argc, char **argv);
int metrics_main(int argc, char **argv);
int bench_main(int argc, char **argv);
int schema_main(int argc, char **argv);
int serve_main(int argc, char **argv);
int self_test_main(int argc, char **argv);

#endif
