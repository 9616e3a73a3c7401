/* SPDX-License-Identifier: MIT */
/* Pasted MySQL and MariaDB URLs. */
#include "database.h"

#define PLAIN "mysql://app@<host>/locks"
#define WEB "://web:" SECRET "@<host>/locks"
#define SECURE "://secure:" SECRET "@<host>/locks"
#define JDBC_LOGIN "<host>/locks?user=secure&password=" SECRET

static const url_row rows[] = {
    {"SQLAlchemy", "mysql+pymysql" WEB "?charset=utf8mb4", PLAIN},
    {"SQLAlchemy", "mysql+mysqldb://web:" SECRET "@/locks?unix_socket=<folder>/data/server.sock", PLAIN},
    {"SQLAlchemy", "mariadb+pymysql" SECURE "?ssl_ca=<ca>&ssl_verify_cert=true&ssl_verify_identity=true", PLAIN},
    {"SQLAlchemy", "mysql+pymysql" SECURE "?ssl_ca=<other-ca>", NULL, "certificate"},
    {"SQLAlchemy", "mysql+pymysql" WEB "?init_command=USE%20other", NULL, "knows no option \"init_command\""},
    {"Django", "mysqlgis" WEB "?conn_max_age=600", PLAIN},
    {"Rails", "mysql2" WEB "?encoding=utf8mb4&pool=5", PLAIN, "have no effect: encoding pool"},
    {"Rails", "trilogy" SECURE "?ssl_mode=verify_identity&sslca=<ca>", PLAIN},
    {"Heroku", "mysql" WEB "?reconnect=true", PLAIN},
    {"MariaDB", "mariadb" WEB, PLAIN},
    {"MySQL", "mysql://web:" SECRET "@<host>,<host>/locks", NULL, "only one host"},
    {"Aiven", "mysql" SECURE "?ssl-mode=REQUIRED", PLAIN, "TLS without verification"},
    {"MySQL", "mysql" SECURE "?ssl-mode=VERIFY_CA&ssl-ca=<ca>", PLAIN},
    {"MySQL", "mysql" SECURE "?ssl-mode=VERIFY_CA&ssl-ca=<other-ca>", NULL, "certificate"},
    {"MySQL", "mysql" SECURE "?ssl-mode=REQUIRED&ssl-ca=<other-ca>", NULL, "certificate"},
    {"MySQL", "mysql" SECURE "?ssl-mode=DISABLED", NULL, "Access denied"},
    {"MySQL", "mysql" SECURE "?ssl-mode=PREFERRED", PLAIN},
    {"MySQL", "mysql" SECURE, PLAIN},
    {"MySQL", "mysql" SECURE "?ssl-mode=REQUIRED&ssl_verify_cert=true", NULL, "certificate"},
    {"Prisma", "mysql" SECURE "?sslaccept=accept_invalid_certs&connection_limit=5", PLAIN},
    {"Prisma", "mysql" SECURE "?sslaccept=strict", NULL, "certificate"},
    {"Prisma", "mysql" WEB "?schema=public", NULL, "the database that the path names"},
    {"PlanetScale", "mysql" SECURE "?ssl={\"rejectUnauthorized\":true}&ca=<ca>", PLAIN},
    {"PlanetScale", "mysql" SECURE "?ssl={\"rejectUnauthorized\":true}", NULL, "certificate"},
    {"JDBC",
     "jdbc:mysql://<host>/locks?user=web&password=" SECRET
     "&useSSL=false&allowPublicKeyRetrieval=true&serverTimezone=UTC",
     PLAIN},
    {"JDBC", "jdbc:mysql://" JDBC_LOGIN "&useSSL=true&requireSSL=true&verifyServerCertificate=false", PLAIN},
    {"JDBC", "jdbc:mariadb://" JDBC_LOGIN "&sslMode=verify-full&serverSslCert=<ca>", PLAIN},
    {"JDBC", "jdbc:mysql://" JDBC_LOGIN "&trustCertificateKeyStoreUrl=file:a.jks", NULL, "PEM files"},
    {"JDBC", "jdbc:mysql://" JDBC_LOGIN "&useSSL=false&sslMode=REQUIRED", NULL, "contradict"},
    {"Go", "web:" SECRET "@tcp(<host>)/locks?parseTime=true", PLAIN, "have no effect: parseTime"},
    {"Go", "web:" SECRET "@unix(<folder>/data/server.sock)/locks", PLAIN},
    {"Go", "secure:" SECRET "@tcp(<host>)/locks?tls=skip-verify", PLAIN, "TLS without verification"},
    {"Go", "secure:" SECRET "@tcp(<host>)/locks?tls=true", NULL, "certificate"},
    {".env", "'mysql" WEB "' \r", PLAIN},
    {"Holdfast", "mysql://secure@<host>/locks?password-file=<password-file>&ca=<ca>&news=off", PLAIN},
    {"Holdfast", "mysql" SECURE "?tls=yes&ca=", NULL, "is empty"},
    {"Holdfast", "mysql" WEB "?password=other", NULL, "remove one"},
    {"MySQL", "mysql://web:" SECRET "@localhost/locks?socket=<folder>/data/server.sock&ssl-mode=REQUIRED", NULL,
     "needs TCP"},
    {"Prisma", "mysql" SECURE "?sslcert=<ca>", NULL, "ca="},
    {"JDBC", "jdbc:" PLAIN "?connectTimeout=100000", PLAIN},
    {"JDBC", "jdbc:" PLAIN "?connectTimeout=0", PLAIN},
    {"JDBC", "jdbc:" PLAIN "?connectTimeout=5", NULL, "from 100ms"},
    {"Holdfast", PLAIN "?connect-timeout=5", NULL, "with its unit"},
    {"mistyped", PLAIN "&password=" SECRET, NULL, "separate them with '&'"},
    {"mistyped", "mysql://<host>/locks?user=web;pwd=" SECRET, NULL, "separate them with '&'"},
    {NULL},
};

int main(void)
{
    return database_run("mysql", rows);
}
