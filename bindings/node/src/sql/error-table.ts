// SPDX-License-Identifier: MIT
// Code generated from src/transaction/errors.toml by scripts/tools/write-tables. DO NOT EDIT.

export const CODES = {
  STALE: ["LK001", "LK002", "LK005"],
  CONFLICT: ["40001", "40P01", "1213", "1020", "LK008"],
  OLD_SNAPSHOT: ["1020", "LK008"],
  TIMEOUT: ["55P03", "1205"],
  MISPLACED: ["LK004", "LK010", "LK011", "LK013"],
  NO_TRANSACTION: ["25P01", "3B001"],
  READ_ONLY: ["25006", "1792"],
  MISSING_ON_POSTGRESQL: ["42883", "42P01"],
  MISSING_ON_MYSQL: ["1305", "1146"],
  DENIED: ["42501", "1142", "1370"],
  OUT_OF_REACH: ["1044", "1046", "1109", "1142", "1146", "1305", "1370"],
  NEEDS_REPAIR: ["LK014", "LK015", "LK017"],
  MAY_NOT_INSTALL: ["42501", "25006", "1044", "1142", "1227", "1290", "1370", "1792", "1836"],
  LOST_CONNECTION: ["57P01", "08000", "08003", "08006", "08007", "1927", "2006", "2013"],
};

export const ADVICE = {
  REPEAT: "roll back and repeat the transaction",
  LOCK_FIRST: "take all locks in the outer call, give that call retries, or run the " +
    "transaction at READ COMMITTED",
  INSTALL_ON_POSTGRESQL: "the schema's owner must install it on the primary, with installGuards() or " +
    "the output of 'holdfast schema --guards postgresql'",
  INSTALL_ON_MYSQL: "the schema's owner must install it on the primary, with installGuards() or " +
    "the output of 'holdfast schema --guards mysql'",
};

export const REFUSALS: { codes: string[]; pattern: RegExp; status: string; advice: string }[] = [
  { codes: ["LK001", "LK002", "LK005"],
    pattern: /^/,
    status: "HF_STALE",
    advice: "" },
  { codes: ["1020", "LK008"],
    pattern: /^/,
    status: "HF_RETRY",
    advice: "; roll back and repeat the transaction. If it has read before this lock, " +
      "take all locks in the outer call, give that call retries, or run the " +
      "transaction at READ COMMITTED" },
  { codes: ["40001", "40P01", "1213", "1020", "LK008"],
    pattern: /^/,
    status: "HF_RETRY",
    advice: "; roll back and repeat the transaction" },
  { codes: ["55P03", "1205"],
    pattern: /take-over/,
    status: "HF_BUSY",
    advice: "; another transaction uses this name, and is slow or frozen" },
  { codes: ["55P03", "1205"],
    pattern: /^/,
    status: "HF_BUSY",
    advice: "; another transaction uses this name, and is slow or frozen; if that " +
      "transaction is stuck, end it by hand, or let holdfast_take_over() end the " +
      "silent holders of transaction locks: see docs/operation/take-over.md" },
  { codes: ["LK004", "LK010", "LK011", "LK013", "LK014", "LK015", "LK017"],
    pattern: /^/,
    status: "HF_ETRANSACTION",
    advice: "" },
  { codes: ["25P01", "3B001", "25P03", "25P04"],
    pattern: /^/,
    status: "HF_ETRANSACTION",
    advice: "; no transaction is open, or the work has ended it" },
  { codes: ["LK003", "1305"],
    pattern: /no open mark|SAVEPOINT/,
    status: "HF_ETRANSACTION",
    advice: "; no transaction is open, or the work has ended it" },
  { codes: [],
    pattern: /SAVEPOINT holdfast_/,
    status: "HF_ETRANSACTION",
    advice: "; no transaction is open, or the work has ended it" },
  { codes: ["25P02"],
    pattern: /^/,
    status: "HF_ETRANSACTION",
    advice: "; a statement has failed and its error was ignored, so roll back" },
  { codes: ["LK003"],
    pattern: /^/,
    status: "HF_EINVALID",
    advice: "" },
  { codes: ["25006", "1792"],
    pattern: /^/,
    status: "HF_ETRANSACTION",
    advice: "; guards and marks are writes, so use a transaction that is not read-only, " +
      "on the primary" },
  { codes: ["42883", "42P01"],
    pattern: /^/,
    status: "HF_ETRANSACTION",
    advice: "; the schema's owner must install it on the primary, with installGuards() or" +
      " the output of 'holdfast schema --guards postgresql'" },
  { codes: ["1305", "1146"],
    pattern: /^/,
    status: "HF_ETRANSACTION",
    advice: "; the schema's owner must install it on the primary, with installGuards() or" +
      " the output of 'holdfast schema --guards mysql'" },
  { codes: ["42501", "1142", "1370"],
    pattern: /^/,
    status: "HF_ETRANSACTION",
    advice: "; grant this account the rights that docs/operation/schema.md lists" },
  { codes: ["1449"],
    pattern: /^/,
    status: "HF_ETRANSACTION",
    advice: "; create that account, and grant it rights on this database" },
  { codes: ["1295"],
    pattern: /^/,
    status: "HF_ETRANSACTION",
    advice: "; it must be sent as text; give Prisma's adapter the option useTextProtocol" },
];
