/* SPDX-License-Identifier: MIT */
/* The connection to a database server, through the driver of its store. */
#ifndef HF_DOCTOR_SERVER_H
#define HF_DOCTOR_SERVER_H

#include "doctor/shared/exam.h"
#include "stores/sql/server/driver/driver.h"
#include "stores/sql/server/driver/survey.h"

/* Connects to the driver's target, calls `check`, and closes. */
void hf__exam_server(hf__exam *exam, const hf__driver *driver, void *target, void (*check)(hf__exam *exam));

/* Runs a store's checks of durability and replication on this database. */
void hf__exam_survey(hf__exam *exam, void (*run)(const hf__survey *survey));

#endif
