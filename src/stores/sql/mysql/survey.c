/* SPDX-License-Identifier: MIT */
/* See survey.h. */
#include "stores/sql/mysql/survey.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define VALUE_SIZE 32
#define USE_SEMI_SYNC "turn on semi-synchronous replication, as in docs/stores/databases.md"

/* A server without the plugin does not know its variables, which makes the condition false. */
static bool is_true(const hf__survey *s, const char *condition)
{
    char sql[200], text[8];

    snprintf(sql, sizeof sql, "SELECT %s", condition);
    s->query(s->arg, sql, text, sizeof text);
    return text[0] == '1';
}

/* Every account may read the status. MariaDB has it in the first of these schemas, and MySQL in the second. */
static const char *read_status(const hf__survey *s, const char *name, char value[VALUE_SIZE])
{
    char sql[200];

    snprintf(sql, sizeof sql,
             "SELECT variable_value FROM /*M! information_schema.global_status */"
             " /*!80000 performance_schema.global_status */ WHERE variable_name='%s'",
             name);
    s->query(s->arg, sql, value, VALUE_SIZE);
    return value;
}

static long status_number(const hf__survey *s, const char *name)
{
    char value[VALUE_SIZE];

    return strtol(read_status(s, name, value), NULL, 10);
}

static void check_writers(const hf__survey *s)
{
    long nodes = status_number(s, "wsrep_cluster_size");

    if (nodes > 1)
        hf__report(s->findings, HF_NOTABLE, "nodes", "Galera has %ld nodes that may take writes: %s", nodes,
                   s->role->galera_effect);
    if (is_true(s, "@@global.group_replication_group_name<>'' AND NOT @@global.group_replication_single_primary_mode"))
        hf__report(s->findings, HF_NOTABLE, s->role->writers_topic,
                   "Group Replication has several primaries, which is not tested; connect all clients to one of them");
}

/* With a binary log, crash recovery keeps only the transactions that are in that log. Only MariaDB has the level 3. */
static void check_flushes(const hf__survey *s, bool has_log)
{
    char value[VALUE_SIZE];

    s->query(s->arg, "SELECT @@global.innodb_flush_log_at_trx_commit", value, sizeof value);
    hf__survey_flush(s, "innodb_flush_log_at_trx_commit", value, value[0] == '1' || value[0] == '3', "1");
    if (!has_log)
        return;
    s->query(s->arg, "SELECT @@global.sync_binlog", value, sizeof value);
    hf__survey_flush(s, "sync_binlog", value, strcmp(value, "1") == 0, "1");
}

static bool semi_sync_is(const hf__survey *s, const char *source, const char *setting, const char *condition)
{
    char text[128];

    snprintf(text, sizeof text, "@@global.rpl_semi_sync_%s_%s%s", source, setting, condition);
    return is_true(s, text);
}

/* Returns -1 if this account cannot tell. On MySQL, InnoDB's tables fail without the privilege PROCESS, whereas the
 * list of processes would merely leave out other accounts. */
static long count_replicas(const hf__survey *s)
{
    char value[VALUE_SIZE];

    if (read_status(s, "Slaves_connected", value)[0] == '\0' &&
        is_true(s, "COUNT(*)>=0 FROM information_schema.innodb_metrics"))
        s->query(s->arg, "SELECT COUNT(*) FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'", value,
                 sizeof value);
    return value[0] != '\0' ? strtol(value, NULL, 10) : -1;
}

static long semi_sync_status(const hf__survey *s, const char *source, const char *name, char value[VALUE_SIZE])
{
    char whole[64];

    snprintf(whole, sizeof whole, "Rpl_semi_sync_%s_%s", source, name);
    return strtol(read_status(s, whole, value), NULL, 10);
}

/* Only MySQL can wait for more than one replica. */
static bool needs_more_replicas(const hf__survey *s, const char *source, long replicas)
{
    char condition[32];

    snprintf(condition, sizeof condition, ">%ld", replicas);
    return replicas == 0 || semi_sync_is(s, source, "wait_for_slave_count", condition) ||
           semi_sync_is(s, source, "wait_for_replica_count", condition);
}

/* The server may have stopped waiting before its settings were made safe. A replica confirms nothing unless its own
 * half of the plugin is on. */
static void check_semi_sync_status(const hf__survey *s, const char *source)
{
    const char *topic = s->role->failover_topic;
    char        value[VALUE_SIZE];
    long        confirming = semi_sync_status(s, source, "clients", value);
    bool        is_known = value[0] != '\0';

    semi_sync_status(s, source, "status", value);
    if (strcmp(value, "OFF") == 0) {
        hf__survey_failover(s, topic, "semi-synchronous, but the server has stopped waiting",
                            "let a replica connect and catch up");
    } else if (is_known && needs_more_replicas(s, source, confirming)) {
        hf__report(s->findings, HF_NOTABLE, topic,
                   "semi-synchronous, but too few replicas confirm (%ld), so each commit hangs; start them, with "
                   "rpl_semi_sync_%s_enabled=ON",
                   confirming, strcmp(source, "master") == 0 ? "slave" : "replica");
    } else {
        hf__report(s->findings, HF_FINE, topic,
                   "semi-synchronous, and set not to fall back; a failover must promote the replica that is furthest "
                   "ahead");
        if (is_known && count_replicas(s) > confirming)
            hf__survey_others(s, "every replica");
    }
}

/* Returns false if it is off. MySQL has two plugins, which differ in the words of their variables. */
static bool check_semi_sync(const hf__survey *s, const char *source, const char *wait_no_replica)
{
    const char *const needs[][4] = {
        {"timeout", ">=4294967295", "4294967295", "turns asynchronous when no replica answers in time"},
        {wait_no_replica, "=1", "ON", "turns asynchronous when no replica is connected"},
        {"wait_point", "='AFTER_SYNC'", "AFTER_SYNC", "shows a commit before a replica has it"},
    };
    bool is_safe = true;

    if (!semi_sync_is(s, source, "enabled", "=1"))
        return false;
    for (size_t i = 0; i < sizeof needs / sizeof needs[0]; i++) {
        char fact[100], remedy[100];
        if (semi_sync_is(s, source, needs[i][0], needs[i][1]))
            continue;
        is_safe = false;
        snprintf(fact, sizeof fact, "semi-synchronous, but it %s", needs[i][3]);
        snprintf(remedy, sizeof remedy, "set rpl_semi_sync_%s_%s=%s", source, needs[i][0], needs[i][2]);
        hf__survey_failover(s, s->role->failover_topic, fact, remedy);
    }
    if (is_safe)
        check_semi_sync_status(s, source);
    return true;
}

/* Only MariaDB remembers a replica that is cut off. A group's members do not read the binary log as replicas do. */
static void check_asynchronous_replicas(const hf__survey *s)
{
    const hf__survey_role *role = s->role;
    long                   replicas = count_replicas(s);

    if (replicas > 0)
        hf__survey_failover(s, role->failover_topic, "a replica follows the binary log, and commits do not wait for it",
                            USE_SEMI_SYNC);
    else if (is_true(s, "@@global.group_replication_group_name<>''"))
        hf__survey_failover(s, role->doubt_topic, "Group Replication is not tested",
                            "check that a new primary applies its backlog before it takes writes");
    else if (replicas < 0)
        hf__survey_failover(s, role->doubt_topic,
                            "this account cannot see whether replicas follow the binary log, and commits do not wait "
                            "for any",
                            "grant it PROCESS, or " USE_SEMI_SYNC);
    else if (status_number(s, "Slave_connections") > 0)
        hf__survey_failover(s, role->doubt_topic,
                            "a replica has read the binary log since the last start, and commits do not wait for it",
                            "if it may return, " USE_SEMI_SYNC);
    else
        hf__report(s->findings, HF_FINE, role->failover_topic, "no replica follows the binary log");
}

void hf__my_survey(const hf__survey *survey)
{
    bool has_log = is_true(survey, "@@global.log_bin");

    check_writers(survey);
    check_flushes(survey, has_log);
    if (has_log && !check_semi_sync(survey, "master", "wait_no_slave") &&
        !check_semi_sync(survey, "source", "wait_no_replica"))
        check_asynchronous_replicas(survey);
}
