/* SPDX-License-Identifier: MIT */
/* See survey.h. */
#include "stores/sql/postgres/survey.h"

#include <stdio.h>
#include <string.h>

#define NAMES_SIZE 80

#define SENDERS "SELECT 1 FROM pg_stat_replication"
#define LOGICAL_SLOT "SELECT 1 FROM pg_replication_slots WHERE slot_type='logical' AND active_pid=pid"

/* It may confirm commits, but cannot take over. */
#define IS_TOOL "(EXISTS (" LOGICAL_SLOT ") OR application_name IN ('pg_receivewal','barman_receive_wal'))"

/* synchronous_standby_names is "a, b", "2 (a, b)", "FIRST 2 (a, b)" or "ANY 2 (a, b)". */
#define WISH                                                                                                           \
    "(SELECT coalesce(head[2]::int,1) AS needed,head[1] ILIKE 'any' AS is_quorum,coalesce(head[3],names) AS list"      \
    " FROM current_setting('synchronous_standby_names') names,"                                                        \
    "regexp_match(names,'^\\s*(first|any)?\\s*(\\d+)\\s*\\((.*)\\)\\s*$','i') head) wish"
#define PLACE_IN_LIST                                                                                                  \
    "(SELECT min(place) FROM regexp_matches(list,'\"((?:[^\"]|\"\")*)\"|([^\\s,\"]+)','g')"                            \
    " WITH ORDINALITY AS items(item,place)"                                                                            \
    " WHERE lower(coalesce(replace(item[1],'\"\"','\"'),item[2])) IN ('*',lower(application_name)))"

/* Only a role with pg_read_all_stats sees sync_state. For another, this follows the server's rules, and counts all who
 * tie for a place. */
#define FOLLOWERS                                                                                                      \
    "(SELECT name,is_tool,place,coalesce(sync_state IN ('sync','quorum'),place IS NOT NULL AND"                        \
    " (is_quorum IS TRUE OR rank() OVER (ORDER BY place)<=needed)) AS is_awaited FROM " WISH                           \
    ",LATERAL (SELECT application_name AS name,sync_state," IS_TOOL " AS is_tool," PLACE_IN_LIST " AS place"           \
    " FROM pg_stat_replication WHERE application_name<>'pg_basebackup') senders) followers"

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

/* Gives the names of the followers that meet the condition, or "". */
static const char *list_followers(const hf__survey *s, const char *condition, char names[NAMES_SIZE])
{
    char sql[sizeof FOLLOWERS + 200];

    snprintf(sql, sizeof sql, "SELECT string_agg(quote_literal(name),', ' ORDER BY name) FROM %s WHERE %s", FOLLOWERS,
             condition);
    s->query(s->arg, sql, names, NAMES_SIZE);
    return names;
}

/* A commit returns as soon as enough followers have it, so the tools in the list must be too few for that. Even one at
 * its end counts, because it moves up when a standby is cut off. */
static void check_synchronous_standbys(const hf__survey *s, const char *setting)
{
    const char *topic = s->role->failover_topic;
    char        names[NAMES_SIZE], fact[NAMES_SIZE + 80];

    if (!has_row(s, "SELECT 1 FROM " WISH " WHERE needed<=(SELECT count(*) FROM " FOLLOWERS " WHERE is_awaited)")) {
        hf__report(s->findings, HF_NOTABLE, topic,
                   "too few connected standbys match synchronous_standby_names (%s), so each commit hangs; start them, "
                   "or name them there by their application_name",
                   setting);
    } else if (!has_row(s, "SELECT 1 FROM " WISH " WHERE needed>(SELECT count(*) FROM " FOLLOWERS
                           " WHERE place>0 AND is_tool)")) {
        snprintf(fact, sizeof fact, "a commit may wait only for %s, which is no standby",
                 list_followers(s, "place>0 AND is_tool", names));
        hf__survey_failover(s, topic, fact, "name only standbys in synchronous_standby_names");
    } else {
        hf__report(s->findings, HF_FINE, topic,
                   "synchronous with %s; a failover must promote the standby that is furthest ahead",
                   list_followers(s, "is_awaited AND NOT is_tool", names));
        if (list_followers(s, "NOT is_awaited AND NOT is_tool", names)[0] != '\0')
            hf__survey_others(s, names);
    }
}

static void check_replication(const hf__survey *s)
{
    char names[NAMES_SIZE], level[32], fact[100];

    read_setting(s, "synchronous_standby_names", names, sizeof names);
    if (names[0] == '\0') {
        check_asynchronous_standbys(s);
        return;
    }
    read_setting(s, "synchronous_commit", level, sizeof level);
    snprintf(fact, sizeof fact, "synchronous_commit=%s does not wait for a standby's disk", level);
    if (strcmp(level, "on") != 0 && strcmp(level, "remote_apply") != 0)
        hf__survey_failover(s, s->role->failover_topic, fact, "set it to on");
    else if (!has_row(s, "SELECT 1 WHERE pg_is_in_recovery()"))
        check_synchronous_standbys(s, names);
}

void hf__pg_survey(const hf__survey *survey)
{
    check_writers(survey);
    check_flushes(survey);
    check_replication(survey);
}
