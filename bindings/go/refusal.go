// SPDX-License-Identifier: MIT

package holdfast

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// A codeSet has codes in the form of src/transaction/errors.toml.
type codeSet []string

// has takes a code of serverCodes, or a text that begins with one.
func (set codeSet) has(text string) bool {
	code := refusalInCode.ReplaceAllString(leadingCode.FindString(text), "LK$1")
	return slices.Contains(set, strings.TrimPrefix(code, "Error "))
}

// A refusal gives its status to each error whose codeAndText has one of the codes, if there are any, and the pattern.
type refusal struct {
	codes          codeSet
	pattern        *regexp.Regexp
	status, advice string
}

var leadingCode = regexp.MustCompile(`^(Error \d+|[0-9A-Z]{5})\b`)

var refusalInCode = regexp.MustCompile(`^(?:LK|Error 31)(0\d\d)$`)

var refusalInText = regexp.MustCompile(`holdfast LK(\d+)`)

// rolledBack matches what pgx and lib/pq say of the commit of a transaction that has failed.
var rolledBack = regexp.MustCompile(`commit unexpectedly resulted in rollback|operation in a failed transaction`)

func adviceToInstall(dialect Dialect) string {
	if dialect == MySQLDialect {
		return adviceInstallOnMysql
	}
	return adviceInstallOnPostgresql
}

// translate gives Holdfast's code to an error of one of its own statements. It returns other errors unchanged.
func translate(err error) error {
	if err == nil {
		return nil
	}
	text := codeAndText(err)
	for _, refusal := range refusals {
		if (len(refusal.codes) == 0 || refusal.codes.has(text)) && refusal.pattern.MatchString(text) {
			return fail(refusal.status, "%w%s", err, refusal.advice)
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
func isMissingOrDenied(err error) bool { return err != nil && codesOutOfReach.has(codeAndText(err)) }

func isConflict(err error) bool { return slices.ContainsFunc(serverCodes(err), codesConflict.has) }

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
