// SPDX-License-Identifier: MIT

package holdfast

import "context"

// markTerms are the options of OnceIn.
type markTerms struct {
	digest string // of the request; empty if there is none
	keep   int64  // in milliseconds
	limit  *waitLimit
}

// A mark is a row of holdfast_done that OnceIn writes. The key of its scope is always sent in hexadecimal, so that the
// connection's charset cannot change it.
type mark struct {
	scope
	tx Tx
	markTerms
	isOpen bool // its scope may be on MySQL's list
}

func (m *mark) open(ctx context.Context, name string) (outcome, error) {
	m.scope = newScope(name)
	args := []any{m.nonce, m.hexKey(), orNone(m.digest), m.keep, m.limit.inDatabase()}
	if m.tx.mysql {
		return m.openOnMySQL(ctx, args)
	}
	var answer string
	if err := m.tx.queryRow(ctx, "SELECT holdfast_open($1, '-', $2, $3, $4, $5)", args...).Scan(&answer); err != nil {
		return outcome{}, translate(err)
	}
	return m.readOpening(answer)
}

func (m *mark) close(ctx context.Context, stored []byte) error {
	if m.tx.mysql {
		return m.closeOnMySQL(ctx, stored)
	}
	return m.tx.exec(ctx, "SELECT holdfast_close($1, $2, encode($3, 'hex'))", m.nonce, m.hexKey(), stored)
}
