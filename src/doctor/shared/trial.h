/* SPDX-License-Identifier: MIT */
/* Trials: transactions that call the routines as a client does, and roll back. Their names are random. */
#ifndef HF_DOCTOR_TRIAL_H
#define HF_DOCTOR_TRIAL_H

#include "doctor/shared/exam.h"

/* `name` is that of a batch in the dialect's trials.sql. A refusal is a danger. Returns whether it has passed. */
bool hf__try_guard(hf__exam *exam, const char *name);

/* The same with the stamp of a real grant, which takes the place of THE_STAMP in the batch. */
bool hf__try_stamp(hf__exam *exam, const char *name, const char *stamp);

/* A refusal is only a note, because the application may take no transaction lock. */
void hf__try_lock(hf__exam *exam, const char *name);

#endif
