/* SPDX-License-Identifier: MIT */
/* The checks of MySQL that concern other accounts. An application's account cannot list those. */
#ifndef HF_DOCTOR_MYSQL_ACCOUNTS_H
#define HF_DOCTOR_MYSQL_ACCOUNTS_H

#include "doctor/shared/exam.h"

/* Whether take-over can end the sessions of other accounts. */
void hf__my_check_sessions(hf__exam *exam);

/* Whether the accounts with whose rights the rules' triggers run still exist, and may run them. */
void hf__my_check_definers(hf__exam *exam);

#endif
