// SPDX-License-Identifier: MIT

package holdfast

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

var conflict = regexp.MustCompile(`^(40001|40P01|LK008|Error (1213|1020|31008)\b)`)

var needsRepair = regexp.MustCompile(`^LK01[457]`)

var missingOrDenied = regexp.MustCompile(`^Error (1044|1046|1109|1142|1146|1305|1370)\b`)

var refusalInCode = regexp.MustCompile(`^(?:LK|Error 31)(0\d\d)$`)

var refusalInText = regexp.MustCompile(`holdfast LK(\d+)`)

// rolledBack matches what pgx and lib/pq say of the commit of a transaction that has failed.
var rolledBack = regexp.MustCompile(`commit unexpectedly resulted in rollback|operation in a failed transaction`)

const repeatHint = "; roll back and repeat the transaction"

const lockFirstHint = ". If it has read before this lock, take all locks in the outer call, give that call Retries, " +
	"or run the transaction at READ COMMITTED"

const nameInUse = "; another transaction uses this name, and is slow or frozen"

const takeOverHint = "; if that transaction is stuck, end it by hand, or let holdfast_take_over() end the silent " +
	"holders of transaction locks: see docs/operation/take-over.md"

// refusals gives the code for an error of one of Holdfast's own statements. The first pattern that matches counts.
// It is matched against codeAndText. Servers translate their messages, so the only words in a pattern are Holdfast's
// own, names, and keywords of SQL.
var refusals = []struct {
	pattern      *regexp.Regexp
	code, remedy string
}{
	{regexp.MustCompile(`^LK00[125]`), "HF_STALE", ""},
	{regexp.MustCompile(`^(LK008|Error 1020\b)`), "HF_RETRY", repeatHint + lockFirstHint},
	{conflict, "HF_RETRY", repeatHint},
	{regexp.MustCompile(`^(55P03|Error 1205).*take-over`), "HF_BUSY", nameInUse},
	{regexp.MustCompile(`^(55P03|Error 1205)`), "HF_BUSY", nameInUse + takeOverHint},
	{regexp.MustCompile(`^LK01[017]`), "HF_ETRANSACTION", ""},
	{regexp.MustCompile(`^(LK004|LK003.*no open mark|25P0|3B001)|SAVEPOINT holdfast_`), "HF_ETRANSACTION",
		"; the transaction has ended or failed"},
	{regexp.MustCompile(`^LK003`), "HF_EINVALID", ""},
	{regexp.MustCompile(`^(25006|Error 1792)`), "HF_ETRANSACTION",
		"; guards and marks write, so they need a read-write transaction on the primary"},
	{regexp.MustCompile(`^(42601|42809|42883.*holdfast_begin\b|Error 1064|Error 1305.*FUNCTION)`), "HF_EINVALID",
		"; the adapter or dialect, Postgres or MySQL, must be that of the database"},
	{regexp.MustCompile(`^(42883|42P01)`), "HF_ETRANSACTION", adviceToInstall(PostgresDialect)},
	{regexp.MustCompile(`^Error (1305|1146)`), "HF_ETRANSACTION", adviceToInstall(MySQLDialect)},
	{regexp.MustCompile(`^(42501|Error (1370|1142))`), "HF_ETRANSACTION",
		"; grant this account EXECUTE on the holdfast_ routines, and the rights that docs/operation/schema.md lists"},
	{regexp.MustCompile(`^Error 1449`), "HF_ETRANSACTION",
		"; create that account, and grant it rights on this database"},
}

func adviceToInstall(dialect Dialect) string {
	return fmt.Sprintf("; the schema's owner must call InstallGuards, or apply the output of "+
		"'holdfast schema --guards %s', on this database's primary", dialect)
}

// translate gives Holdfast's code to an error of one of its own statements. It returns other errors unchanged.
func translate(err error) error {
	if err == nil {
		return nil
	}
	text := codeAndText(err)
	for _, refusal := range refusals {
		if refusal.pattern.MatchString(text) {
			return fail(refusal.code, "%w%s", err, refusal.remedy)
		}
	}
	return err
}

// codeAndText returns the schema's code or else the server's, if there is one, followed by the error's text.
func codeAndText(err error) string {
	code := refusalCode(err)
	if code == "" {
		code = serverCode(err)
	}
	return strings.TrimSpace(code + " " + err.Error())
}

func codeOrText(err error) string {
	if code := serverCode(err); code != "" {
		return code
	}
	return err.Error()
}

// refusalCode returns the code of a refusal of the schema, such as LK001, or "". It reads the text only if the error
// has no code, as that of an application's own adapter may not.
func refusalCode(err error) string {
	code := serverCode(err)
	found := refusalInCode.FindStringSubmatch(code)
	if code == "" && err != nil {
		found = refusalInText.FindStringSubmatch(err.Error())
	}
	if found == nil {
		return ""
	}
	return "LK" + found[1]
}

// translateConflict wraps an error of the work if it is a deadlock or a serialization failure, and no other.
func translateConflict(err error) error {
	if isConflict(err) && !errors.Is(err, ErrRetry) {
		return fail("HF_RETRY", "%w; the transaction was rolled back, so repeat it, or pass Retries", err)
	}
	return err
}

// translateCommit tells a commit that the server has refused from one that may have succeeded.
func translateCommit(err error) error {
	const constraintClass, raisedClass = "23", "P0" // from deferred constraints and triggers on PostgreSQL
	code := serverCode(err)
	switch {
	case err == nil:
		return nil
	case isConflict(err):
		return translateConflict(err)
	case strings.HasPrefix(code, "LK"):
		return translate(err)
	case strings.HasPrefix(code, constraintClass) || strings.HasPrefix(code, raisedClass):
		return err
	case rolledBack.MatchString(err.Error()):
		return fail("HF_ETRANSACTION", "%w: %w", err, errNotCommitted)
	}
	return inDoubt(err)
}

// codeOfLoss returns the code for a transaction that has ended with this error before its commit.
func codeOfLoss(cause error) string {
	switch {
	case isConflict(cause):
		return "HF_RETRY"
	case isLostConnection(cause):
		return "HF_EUNREACHABLE"
	}
	return "HF_ETRANSACTION"
}

// isMissingOrDenied reports whether a statement on MySQL could not reach its routine or table.
func isMissingOrDenied(err error) bool {
	return err != nil && missingOrDenied.MatchString(codeOrText(err))
}

func isConflict(err error) bool { return slices.ContainsFunc(serverCodes(err), conflict.MatchString) }

func serverCode(err error) string { return firstOrZero(serverCodes(err)) }

// serverCodes finds the drivers' errors in the tree of err. For each it returns PostgreSQL's SQLSTATE, or "Error " and
// MySQL's number. It goes by types, because the text of an application's error may look like anything.
func serverCodes(err error) (codes []string) {
	number, hasNumber := fieldAs[uint16](err, "Number")
	if hasNumber && strings.HasSuffix(typeName(err), "MySQLError") {
		return []string{fmt.Sprint("Error ", number)}
	}
	switch err := err.(type) {
	case interface{ SQLState() string }:
		return []string{err.SQLState()}
	case interface{ Field(byte) string }: // bun's pgdriver, and go-pg
		return []string{err.Field('C')}
	case interface{ Unwrap() error }:
		return serverCodes(err.Unwrap())
	case interface{ Unwrap() []error }:
		for _, cause := range err.Unwrap() {
			codes = append(codes, serverCodes(cause)...)
		}
	}
	return codes
}
