/* SPDX-License-Identifier: MIT */
/* Code generated from src/transaction/errors.toml by scripts/tools/write-tables. DO NOT EDIT. */
/* clang-format off */

#ifndef HF_TRANSACTION_ERROR_TABLE_H
#define HF_TRANSACTION_ERROR_TABLE_H

static const char *const CODES_STALE[] = {
    "LK001", "LK002", "LK005", nullptr};
static const char *const CODES_CONFLICT[] = {
    "40001", "40P01", "1213", "1020", "LK008", nullptr};
static const char *const CODES_OLD_SNAPSHOT[] = {
    "1020", "LK008", nullptr};
static const char *const CODES_TIMEOUT[] = {
    "55P03", "1205", nullptr};
static const char *const CODES_MISPLACED[] = {
    "LK004", "LK010", "LK011", "LK013", nullptr};
static const char *const CODES_NO_TRANSACTION[] = {
    "25P01", "3B001", nullptr};
static const char *const CODES_READ_ONLY[] = {
    "25006", "1792", nullptr};
static const char *const CODES_MISSING_ON_POSTGRESQL[] = {
    "42883", "42P01", nullptr};
static const char *const CODES_MISSING_ON_MYSQL[] = {
    "1305", "1146", nullptr};
static const char *const CODES_DENIED[] = {
    "42501", "1142", "1370", nullptr};
static const char *const CODES_OUT_OF_REACH[] = {
    "1044", "1046", "1109", "1142", "1146", "1305", "1370", nullptr};
static const char *const CODES_NEEDS_REPAIR[] = {
    "LK014", "LK015", "LK017", nullptr};
static const char *const CODES_MAY_NOT_INSTALL[] = {
    "42501", "25006", "1044", "1142", "1227", "1290", "1370", "1792", "1836", nullptr};
static const char *const CODES_LOST_CONNECTION[] = {
    "57P01", "08000", "08003", "08006", "08007", "1927", "2006", "2013", nullptr};

#endif
