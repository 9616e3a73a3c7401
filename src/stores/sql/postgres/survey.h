/* SPDX-License-Identifier: MIT */
/* Whether PostgreSQL keeps each commit through a crash and a failover, and is the only server that takes writes. */
#ifndef HF_STORES_POSTGRES_SURVEY_H
#define HF_STORES_POSTGRES_SURVEY_H

#include "stores/sql/server/driver/survey.h"

void hf__pg_survey(const hf__survey *survey);

#endif
