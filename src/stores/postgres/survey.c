/* SPDX-License-Identifier: MIT */
/* See survey.h. */
#include "stores/postgres/survey.h"

#include <stdio.h>
#include <string.h>

#define SENDERS "SELECT 1 FROM pg_stat_replication"
#define LOGICAL_SLOT "SELECT 1 FROM pg_replication_slots WHERE slot_type='logical' AND active_pid=pid"

static void read_setting(const hf__survey *s, const char *name, char *text, size_t size)
{
    char sql[80];

    snprintf(sql, sizeof sql, "SELECT current_setting('%s')", name);
    s->query(s->arg, sql, text, size);
}

static bool has_row(const hf__survey *s, const char *sql)
{
    char text[8];

    s->query(s->arg, sql, text, sizeof text);
    return text[0] != '\0';
}

/* Whether the extension replicates Holdfast's tables is not visible here, so this is only a note. */
static void check_writers(const hf__survey *s)
{
    char name[32];

    s->query(s->arg, "SELECT extname FROM pg_extension WHERE extname IN ('bdr','pgactive','spock')", name, sizeof name);
    if (name[0] != '\0')
        hf__report(s->findings, HF_NOTABLE, s->role->writers_topic,
                   "the extension %s lets several servers take writes, and each would %s; connect all clients to one "
                   "of them",
                   name, s->role->writers_loss);
}

static void check_flushes(const hf__survey *s)
{
    static const char *const settings[] = {"fsync", "synchronous_commit", "full_page_writes"};

    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++) {
        char value[32];
        read_setting(s, settings[i], value, sizeof value);
        hf__survey_flush(s, settings[i], value, strcmp(value, "off") != 0, "on");
    }
}

/* A standby that is cut off may have left only its slot. A logical slot more often feeds a tool such as Debezium. */
static void check_asynchronous_standbys(const hf__survey *s)
{
    if (has_row(s, SENDERS " WHERE NOT EXISTS (" LOGICAL_SLOT ")"
                           " UNION ALL SELECT 1 FROM pg_replication_slots WHERE slot_type='physical'"))
        hf__survey_failover(s, s->role->failover_topic, "asynchronous: a standby may lack the newest commits",
                            "set synchronous_standby_names");
    else if (has_row(s, SENDERS))
        hf__survey_failover(s, s->role->doubt_topic, "commits do not wait for the subscribers of logical replication",
                            "set synchronous_standby_names if one of them may take over");
}

static void check_replication(const hf__survey *s)
{
    const char *topic = s->role->failover_topic;
    char        names[100], level[32], fact[100];

    read_setting(s, "synchronous_standby_names", names, sizeof names);
    if (names[0] == '\0') {
        check_asynchronous_standbys(s);
        return;
    }
    read_setting(s, "synchronous_commit", level, sizeof level);
    snprintf(fact, sizeof fact, "synchronous_commit=%s does not wait for a standby's disk", level);
    if (strcmp(level, "on") != 0 && strcmp(level, "remote_apply") != 0)
        hf__survey_failover(s, topic, fact, "set it to on");
    else if (has_row(s, "SELECT 1 WHERE NOT pg_is_in_recovery() AND NOT EXISTS (" SENDERS ")"))
        hf__report(s->findings, HF_NOTABLE, topic,
                   "synchronous (%s), but no standby is connected, so each commit hangs; start the standby", names);
    else
        hf__report(s->findings, HF_FINE, topic,
                   "synchronous (%s); a failover must promote the standby that is furthest ahead", names);
}

void hf__pg_survey(const hf__survey *survey)
{
    check_writers(survey);
    check_flushes(survey);
    check_replication(survey);
}
