// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"regexp"
	"sync/atomic"
)

var missingFunction = regexp.MustCompile(`^(42883|42501)|holdfast_open\(.*\) does not exist|denied for function`)

// hasMissedOpen makes later calls look for holdfast_open first, because PostgreSQL would log each failed call. The
// answer cannot be kept, since a transaction does not tell which database it belongs to.
var hasMissedOpen atomic.Bool

func (m *mark) openOnPostgres(ctx context.Context, args []any) (answer string, err error) {
	if hasMissedOpen.Load() {
		if err := m.lookForOpen(ctx); err != nil {
			return "", err
		}
	}
	err = m.tx.queryRow(ctx, "SELECT holdfast_open($1, '-', $2, $3, $4, $5)", args...).Scan(&answer)
	if err == nil || !missingFunction.MatchString(codeOrText(err)) {
		return answer, translate(err)
	}
	hasMissedOpen.Store(true)
	if err := m.tx.exec(ctx, "ROLLBACK TO SAVEPOINT "+onceSavepoint); err != nil {
		return "", err
	}
	return "", errNoScope
}

func (m *mark) lookForOpen(ctx context.Context) error {
	const query = "SELECT has_function_privilege(" +
		"to_regprocedure('holdfast_open(text, text, text, text, bigint, bigint)'), 'EXECUTE') IS TRUE"
	var mayCall bool
	if err := m.tx.queryRow(ctx, query).Scan(&mayCall); err != nil || mayCall {
		return translate(err)
	}
	return errNoScope
}

func (m *mark) closeOnPostgres(ctx context.Context, stored []byte) error {
	if m.isOld {
		return m.tx.exec(ctx, "SELECT holdfast_complete("+postgresName+", $2)", m.hexKey(), stored)
	}
	return m.tx.exec(ctx, "SELECT holdfast_close($1, $2, encode($3, 'hex'))", m.nonce, m.hexKey(), stored)
}
