/* SPDX-License-Identifier: MIT */
/* The trial with a real grant: whether the store gives one, and whether the database's guards admit it. */
#ifndef HF_DOCTOR_GRANT_H
#define HF_DOCTOR_GRANT_H

#include "doctor/shared/exam.h"

/* Takes a grant from the exam's store, and releases it. It needs no database. */
void hf__try_store(hf__exam *exam);

/* Runs the batch of this name in the dialect's trials.sql with a real stamp. Without a store, it does nothing. */
void hf__try_grant(hf__exam *exam, const char *name);

#endif
