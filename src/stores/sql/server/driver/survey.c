/* SPDX-License-Identifier: MIT */
/* See survey.h. */
#include "stores/sql/server/driver/survey.h"

const hf__survey_role hf__survey_of_store = {
    .crash_topic = "durability",
    .crash_loss = "the newest grants, which would allow two holders at once",
    .failover_topic = "replication",
    .failover_loss = "allow two holders",
    .doubt_topic = "replication",
    .writers_topic = "writers",
    .writers_loss = "grant the same lock",
    .galera_effect = "clients may use any of them, because the cluster checks each grant against the others",
};

const hf__survey_role hf__survey_of_data = {
    .crash_topic = "commits",
    .crash_loss = "confirmed work together with its marks, so that the work runs again",
    .failover_topic = "failover",
    .failover_loss = "lose confirmed work and its marks",
    .doubt_topic = "followers",
    .writers_topic = "nodes",
    .writers_loss = "admit a holder of the same name",
    .galera_effect = "holders on different nodes do not wait for each other, so the later commit fails, and take-over "
                     "sees only its own node; connect all writers to one node",
};

void hf__survey_flush(const hf__survey *survey, const char *setting, const char *value, bool is_safe,
                      const char *wanted)
{
    const hf__survey_role *role = survey->role;

    if (is_safe)
        hf__report(survey->findings, HF_FINE, role->crash_topic, "%s=%s", setting, value);
    else
        hf__report(survey->findings, HF_NOTABLE, role->crash_topic, "%s=%s: a crash may lose %s; set %s=%s", setting,
                   value, role->crash_loss, setting, wanted);
}

void hf__survey_failover(const hf__survey *survey, const char *topic, const char *fact, const char *remedy)
{
    hf__report(survey->findings, HF_NOTABLE, topic, "%s, so a failover may %s; %s", fact, survey->role->failover_loss,
               remedy);
}

void hf__survey_others(const hf__survey *survey, const char *which)
{
    hf__report(survey->findings, HF_NOTABLE, "asynchronous",
               "commits do not wait for %s; let a failover promote only a replica for which they wait", which);
}
