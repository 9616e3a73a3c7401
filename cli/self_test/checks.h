/* SPDX-License-Identifier: MIT */
/* The checks of the self-test. Each reports its outcome to the trial. */
#ifndef CLI_SELF_TEST_CHECKS_H
#define CLI_SELF_TEST_CHECKS_H

#include "self_test/trial.h"

struct check {
    const char *title;
    void (*run)(struct trial *trial);
};

/* The checks that only this system has, from checks_macos.c or checks_none.c. The last entry has no title. */
extern const struct check system_checks[];

/* It comes first, and sets the trial's in_memory and has_pin for the others. */
void check_store(struct trial *trial);

void check_exclusion(struct trial *trial);
void check_hand_over(struct trial *trial);
void check_crowd(struct trial *trial);
void check_renewal(struct trial *trial);
void check_killed_application(struct trial *trial);
void check_killed_agent(struct trial *trial);
void check_once(struct trial *trial);

/* In zones.c. */
void check_local_zone(struct trial *trial);
void check_named_zone(struct trial *trial);

#endif
