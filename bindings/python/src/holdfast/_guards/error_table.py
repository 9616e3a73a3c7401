# SPDX-License-Identifier: MIT
# Code generated from src/transaction/errors.toml by scripts/tools/write-tables. DO NOT EDIT.
# fmt: off

STALE = ["LK001", "LK002", "LK005"]
CONFLICT = ["40001", "40P01", "1213", "1020", "LK008"]
OLD_SNAPSHOT = ["1020", "LK008"]
TIMEOUT = ["55P03", "1205"]
MISPLACED = ["LK004", "LK010", "LK011", "LK013"]
NO_TRANSACTION = ["25P01", "3B001"]
READ_ONLY = ["25006", "1792"]
MISSING_ON_POSTGRESQL = ["42883", "42P01"]
MISSING_ON_MYSQL = ["1305", "1146"]
DENIED = ["42501", "1142", "1370"]
OUT_OF_REACH = ["1044", "1046", "1109", "1142", "1146", "1305", "1370"]
NEEDS_REPAIR = ["LK014", "LK015", "LK017"]
MAY_NOT_INSTALL = ["42501", "25006", "1044", "1142", "1227", "1290", "1370", "1792", "1836"]
LOST_CONNECTION = ["57P01", "08000", "08003", "08006", "08007", "1927", "2006", "2013"]
LOCK_FIRST = "take all locks in the outer call, give that call retries, or run the transaction at READ COMMITTED"
