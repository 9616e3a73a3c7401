// SPDX-License-Identifier: MIT
// Code generated from src/transaction/errors.toml by scripts/tools/write-tables. DO NOT EDIT.

package holdfast

import "regexp"

var codesStale = codeSet{"LK001", "LK002", "LK005"}
var codesConflict = codeSet{"40001", "40P01", "1213", "1020", "LK008"}
var codesOldSnapshot = codeSet{"1020", "LK008"}
var codesTimeout = codeSet{"55P03", "1205"}
var codesMisplaced = codeSet{"LK004", "LK010", "LK011", "LK013"}
var codesNoTransaction = codeSet{"25P01", "3B001"}
var codesReadOnly = codeSet{"25006", "1792"}
var codesMissingOnPostgresql = codeSet{"42883", "42P01"}
var codesMissingOnMysql = codeSet{"1305", "1146"}
var codesDenied = codeSet{"42501", "1142", "1370"}
var codesOutOfReach = codeSet{"1044", "1046", "1109", "1142", "1146", "1305", "1370"}
var codesNeedsRepair = codeSet{"LK014", "LK015", "LK017"}
var codesMayNotInstall = codeSet{"42501", "25006", "1044", "1142", "1227", "1290", "1370", "1792", "1836"}
var codesLostConnection = codeSet{"57P01", "08000", "08003", "08006", "08007", "1927", "2006", "2013"}

const adviceRepeat = "roll back and repeat the transaction"

const adviceLockFirst = "take all locks in the outer call, give that call Retries, or run the " +
	"transaction at READ COMMITTED"

const adviceInstallOnPostgresql = "the schema's owner must install it on the primary, with InstallGuards or the" +
	" output of 'holdfast schema --guards postgresql'"

const adviceInstallOnMysql = "the schema's owner must install it on the primary, with InstallGuards or the" +
	" output of 'holdfast schema --guards mysql'"

var refusals = []refusal{
	{codeSet{"LK001", "LK002", "LK005"},
		regexp.MustCompile(``), "HF_STALE",
		""},
	{codeSet{"1020", "LK008"},
		regexp.MustCompile(``), "HF_RETRY",
		"; roll back and repeat the transaction. If it has read before this lock, " +
			"take all locks in the outer call, give that call Retries, or run the " +
			"transaction at READ COMMITTED"},
	{codeSet{"40001", "40P01", "1213", "1020", "LK008"},
		regexp.MustCompile(``), "HF_RETRY",
		"; roll back and repeat the transaction"},
	{codeSet{"55P03", "1205"},
		regexp.MustCompile(`take-over`), "HF_BUSY",
		"; another transaction uses this name, and is slow or frozen"},
	{codeSet{"55P03", "1205"},
		regexp.MustCompile(``), "HF_BUSY",
		"; another transaction uses this name, and is slow or frozen; if that " +
			"transaction is stuck, end it by hand, or let holdfast_take_over() end the " +
			"silent holders of transaction locks: see docs/operation/take-over.md"},
	{codeSet{"LK004", "LK010", "LK011", "LK013", "LK014", "LK015", "LK017"},
		regexp.MustCompile(``), "HF_ETRANSACTION",
		""},
	{codeSet{"25P01", "3B001", "25P03", "25P04"},
		regexp.MustCompile(``), "HF_ETRANSACTION",
		"; no transaction is open, or the work has ended it"},
	{codeSet{"LK003", "1305"},
		regexp.MustCompile(`no open mark|SAVEPOINT`), "HF_ETRANSACTION",
		"; no transaction is open, or the work has ended it"},
	{codeSet{},
		regexp.MustCompile(`SAVEPOINT holdfast_`), "HF_ETRANSACTION",
		"; no transaction is open, or the work has ended it"},
	{codeSet{"25P02"},
		regexp.MustCompile(``), "HF_ETRANSACTION",
		"; a statement has failed and its error was ignored, so roll back"},
	{codeSet{"LK003"},
		regexp.MustCompile(``), "HF_EINVALID",
		""},
	{codeSet{"25006", "1792"},
		regexp.MustCompile(``), "HF_ETRANSACTION",
		"; guards and marks are writes, so use a transaction that is not read-only, " +
			"on the primary"},
	{codeSet{"42601", "42809", "1064"},
		regexp.MustCompile(``), "HF_EINVALID",
		"; the adapter or dialect, Postgres or MySQL, must be that of the database"},
	{codeSet{},
		regexp.MustCompile(`^42883.*holdfast_begin\b|^Error 1305.*FUNCTION`), "HF_EINVALID",
		"; the adapter or dialect, Postgres or MySQL, must be that of the database"},
	{codeSet{"42883", "42P01"},
		regexp.MustCompile(``), "HF_ETRANSACTION",
		"; the schema's owner must install it on the primary, with InstallGuards or " +
			"the output of 'holdfast schema --guards postgresql'"},
	{codeSet{"1305", "1146"},
		regexp.MustCompile(``), "HF_ETRANSACTION",
		"; the schema's owner must install it on the primary, with InstallGuards or " +
			"the output of 'holdfast schema --guards mysql'"},
	{codeSet{"42501", "1142", "1370"},
		regexp.MustCompile(``), "HF_ETRANSACTION",
		"; grant this account the rights that docs/operation/schema.md lists"},
	{codeSet{"1449"},
		regexp.MustCompile(``), "HF_ETRANSACTION",
		"; create that account, and grant it rights on this database"},
}
