/* SPDX-License-Identifier: MIT */
/* Pasted PostgreSQL URLs. */
#include "database.h"

#define PLAIN "postgresql://app@<host>/postgres"
#define TENANT PLAIN "?options=-csearch_path%3Dtenant"
#define WEB "://web:" SECRET "@<host>/postgres"
#define SECURE "://secure:" SECRET "@<host>/postgres"
#define UNVERIFIED "TLS without verification"
#define JDBC "jdbc:postgresql://<host>/postgres?user=secure&password=" SECRET

static const url_row rows[] = {
    {"SQLAlchemy", "postgresql+psycopg2" WEB, PLAIN},
    {"SQLAlchemy", "postgresql+asyncpg" SECURE "?ssl=require&prepared_statement_cache_size=0", PLAIN},
    {"Celery", "db+postgresql" WEB, PLAIN},
    {"Django", "postgis" WEB "?conn_max_age=600", PLAIN},
    {"Rails", "postgres" WEB "?pool=5&encoding=unicode&prepared_statements=false", PLAIN},
    {"Rails", "postgres" WEB "?schema_search_path=tenant", TENANT},
    {"Rails", "postgres" WEB "?schema_search_path=tenant,public", NULL, "name one"},
    {"JDBC", JDBC "&currentSchema=tenant%2Cpublic", NULL, "name one"},
    {"libpq", PLAIN "?options=-csearch_path%3Dtenant,public", TENANT},
    {"Prisma", "postgresql" WEB "?schema=public&connection_limit=5&pool_timeout=2", PLAIN},
    {"Prisma", "postgresql" WEB "?schema=tenant", TENANT, "in the schema tenant"},
    {"Prisma", "postgresql" WEB "?schema=missing", NULL, "schema"},
    {"Prisma", "postgresql" WEB "?schema=Tenant", NULL, "lower-case"},
    {"Prisma", TENANT "&schema=public", NULL, "contradict"},
    {"Supabase", "postgres" SECURE "?sslmode=require&pgbouncer=true&supa=base-pooler.x", PLAIN},
    {"Neon", "postgresql" SECURE "?sslmode=require&channel_binding=require&connect_timeout=15", PLAIN},
    {"Heroku", "postgres" SECURE "?sslmode=no-verify", PLAIN, UNVERIFIED},
    {"libpq", "postgres" SECURE "?sslmode=require", PLAIN, UNVERIFIED},
    {"libpq", "postgres" SECURE "?ssl=true", PLAIN, UNVERIFIED},
    {"libpq", "postgres" SECURE "?sslmode=require&sslrootcert=<ca>", PLAIN, "without the server's name"},
    {"libpq", "postgres" SECURE "?sslmode=verify-full&ssl=true&sslrootcert=<ca>", PLAIN},
    {"libpq", "postgres" SECURE "?sslmode=verify-full&ssl=true", NULL, "certificate"},
    {"libpq", "postgres" SECURE "?ssl=true&sslmode=verify-full", NULL, "certificate"},
    {"libpq", "postgres" SECURE "?ssl=true&sslmode=disable", PLAIN, UNVERIFIED},
    {"libpq", "postgres" WEB "?sslmode=disable&sslrootcert=<ca>", PLAIN, "leaves sslrootcert= unused"},
    {"libpq", "postgres" SECURE "?sslmode=verify-full&sslmode=require", NULL, "different values"},
    {"libpq", "postgres" SECURE "?sslmode=require&sslmode=require", PLAIN, UNVERIFIED},
    {"libpq", "postgres" WEB "?sslrootcert=&sslcert=", PLAIN},
    {"libpq", "postgres" SECURE "?sslmode=REQUIRE", NULL, "lower case"},
    {"libpq", "postgres" SECURE "?target_session_attrs=junk", NULL, "correct that option"},
    {"R2DBC", "r2dbc:postgresql" SECURE "?ssl=true", NULL, "ca="},
    {"SQLAlchemy", "postgresql+asyncpg" SECURE "?ssl=true", NULL, "ca="},
    {"Prisma", "postgresql" SECURE "?sslmode=require&sslaccept=strict&ca=<ca>", PLAIN},
    {"Prisma", "postgresql" SECURE "?sslmode=require&sslaccept=strict", NULL, "ca="},
    {"Prisma", "postgresql" SECURE "?sslmode=prefer&sslaccept=accept_invalid_certs", PLAIN, UNVERIFIED},
    {"Prisma", "postgresql" SECURE "?sslmode=verify-full&sslaccept=accept_invalid_certs", NULL, "sslmode=verify-full"},
    {"Prisma", "postgresql" SECURE "?sslmode=require&sslcert=<ca>", NULL, "name a CA by ca="},
    {"JDBC", "jdbc:postgresql://<host>/postgres?user=two+words&password=a+b%2B", PLAIN},
    {"mistyped", PLAIN "&password=" SECRET, NULL, "separate them with '&'"},
    {"mistyped", "postgresql://<host>/postgres?user=app;password=" SECRET, NULL, "separate them with '&'"},
    {"mistyped", PLAIN "?sslmode=require?password=" SECRET, NULL, "separate them with '&'"},
    {"mistyped", PLAIN "?application_name=a;password=" SECRET, PLAIN, "application_name=***"},
    {"Holdfast", "postgresql" SECURE "?tls=yes", NULL, "ca="},
    {"Holdfast", "postgresql" SECURE "?tls=yes&sslmode=require", NULL, "ca="},
    {"Holdfast", "postgresql" SECURE "?tls=yes&ssl=true", NULL, "ca="},
    {"Holdfast", PLAIN "?connect-timeout=5000", NULL, "with its unit"},
    {"Heroku", JDBC "&ssl=true&sslfactory=org.postgresql.ssl.NonValidatingFactory", PLAIN},
    {"JDBC", JDBC "&sslmode=require&currentSchema=tenant&ApplicationName=app&connectTimeout=10", TENANT},
    {"JDBC", JDBC "&ssl=true&sslmode=require", PLAIN, UNVERIFIED},
    {"JDBC", JDBC "&ssl=true&sslrootcert=<ca>", PLAIN},
    {"JDBC", JDBC "&ssl=true", NULL, "certificate"},
    {"JDBC", JDBC "&sslmode=verify-full&ssl=true&sslrootcert=<other-ca>", NULL, "certificate verify failed"},
    {"JDBC", JDBC "&targetServerType=secondary", NULL, "knows no option"},
    {"JDBC", JDBC "&" SECRET, NULL, "%26"},
    {".env", "\"postgres" WEB "\"\r", PLAIN},
    {"Holdfast", "postgresql://secure@<host>/postgres?password-file=<password-file>&ca=<ca>&news=off", PLAIN},
    {"Holdfast", "postgresql" SECURE "?tls-verify=none&connect-timeout=1min", PLAIN, UNVERIFIED},
    {"Holdfast", "postgresql" SECURE "?ca=<other-ca>", NULL, "certificate verify failed"},
    {"Holdfast", "postgresql" SECURE "?tls=no", NULL, "no encryption"},
    {"Holdfast", "postgresql" SECURE "?tls=yes&sslmode=disable", NULL, "contradict"},
    {"Holdfast", "postgresql" SECURE "?ca=<ca>&sslrootcert=<other-ca>", NULL, "contradict"},
    {"Holdfast", "postgresql://web:12?" SECRET "@<host>/postgres", NULL, "%3F"},
    {NULL},
};

int main(void)
{
    return database_run("postgresql", rows);
}
