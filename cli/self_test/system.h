/* SPDX-License-Identifier: MIT */
/* What the self-test needs of the operating system: child processes, clocks and the system's name. */
#ifndef CLI_SELF_TEST_SYSTEM_H
#define CLI_SELF_TEST_SYSTEM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <time.h>

/* Another process of this program. Its standard input and output are pipes, and it shares our standard error. */
struct child {
    int64_t  pid;
    intptr_t process, input, output; /* descriptors or handles */
};

/* Starts `holdfast SUBCOMMAND [OPTION]`. Returns 0, or the system's number of the error. */
[[nodiscard]] int child_start(struct child *child, const char *subcommand, const char *option);

/* Returns false if the child has ended. */
[[nodiscard]] bool child_write(const struct child *child, const char *bytes, size_t count);

/* Returns the number of bytes, -1 if the child has ended, or 0 after waiting for at most wait_ms. */
[[nodiscard]] int child_read(const struct child *child, char *bytes, size_t size, int wait_ms);

/* Closes the child's input. It may be called twice. */
void child_hang_up(struct child *child);

/* Kills the child if it still runs, waits for its end, and closes the pipes. */
void child_kill(struct child *child);

int64_t system_pid(void);

/* Milliseconds on a clock that never jumps. */
int64_t system_now_ms(void);

/* The time that the user's own clock shows. Returns false if only Holdfast could tell it. */
[[nodiscard]] bool system_local_time(struct tm *local);

/* Writes the system's name, version and processor. */
void system_describe(char *text, size_t size);

/* For system_posix.c: the file of this program, or NULL with errno. */
const char *system_own_path(void);

/* For checks_macos.c: the seconds since the boot on three clocks. */
struct boot_clocks {
    long long awake_s, whole_s; /* without and with the time that the machine has slept */
    long long leases_s;         /* on the library's clock */
};

struct boot_clocks system_boot_clocks(void);

#endif
