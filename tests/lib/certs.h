/* SPDX-License-Identifier: MIT */
/*
 * The certificates of all TLS tests, created with the openssl command. Any failure ends the program.
 *
 * Each certificate has the files NAME.pem and NAME.key:
 *
 *     ca, other    two certificate authorities; "ca" signs unless stated otherwise
 *     good         a server at 127.0.0.1 and localhost
 *     expired      like "good", but expired
 *     foreign      like "good", but signed by "other"
 *     named        a server at localhost, without an IP address
 *     wronghost    a server at elsewhere.example
 *     client       a client with the common name "strict"
 *     oldclient    like "client", but expired
 *     stranger     like "client", but signed by "other"
 */
#ifndef HF_TESTS_CERTS_H
#define HF_TESTS_CERTS_H

/* Creates all certificates in the folder "certificates" below `parent`, which is an absolute path. */
void certs_create(const char *parent);
void certs_remove(void);

/* The path of a file in that folder, alone or after a prefix such as "--ssl-ca=". The last 16 results stay valid. */
const char *certs_path(const char *file);
const char *certs_option(const char *prefix, const char *file);

/* Copies a certificate to server.pem and server.key, for servers that reload fixed paths. */
void certs_install(const char *name);

#endif
