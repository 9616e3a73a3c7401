#!/usr/bin/env bash
# SPDX-License-Identifier: MIT
#
# Starts the worker with only the jars of its library, which also shows that the client needs no others. The script
# `build` copies this to OUT/worker.
set -euo pipefail
shopt -s extglob
out=$(dirname "$0")

spring='spring-!(orm*)|commons-logging-*|micrometer-*'
jpa='spring-orm-*|hibernate-@(core|models)-*|jakarta.*|jaxb-*|jboss-*|byte-buddy-*|antlr4-*'
case $1 in
    datasource) wanted='HikariCP-*' ;;
    spring-jdbc) wanted="HikariCP-*|$spring" ;;
    mybatis) wanted="HikariCP-*|$spring|mybatis-*" ;;
    druid) wanted="druid-*|$spring|mybatis-*" ;;
    *) wanted="HikariCP-*|$spring|$jpa" ;;
esac
path=$out/client:$out/classes
for jar in "$out"/jars/@($wanted|slf4j-*|postgresql-*|mariadb-*|mysql-*); do
    path+=:$jar
done
exec java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:-UsePerfData -Xmx256m -Dmariadb.logging.disable=true \
    -cp "$path" Worker "$@"
