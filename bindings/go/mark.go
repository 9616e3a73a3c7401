// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"errors"
)

// A mark is a row of holdfast_done that OnceIn writes. The key of its scope is the row's name, and is always sent in
// hexadecimal, so that the connection's charset cannot change it.
//
// It uses holdfast_open and holdfast_close, with which work that commits halfway never passes for done. Where those
// cannot serve, it uses holdfast_try_once and holdfast_complete.
type mark struct {
	scope
	tx     Tx
	req    request
	isOld  bool // it uses holdfast_try_once
	isOpen bool // its scope may be on MySQL's list
}

var errNoScope = errors.New("holdfast_open cannot be used")

func (m *mark) open(ctx context.Context) (outcome, error) {
	if !m.isOld {
		if out, err := m.openScope(ctx); !errors.Is(err, errNoScope) {
			return out, err
		}
		m.isOld = true
	}
	return m.tryOnce(ctx)
}

func (m *mark) openScope(ctx context.Context) (outcome, error) {
	call := m.openOnPostgres
	if m.tx.mysql {
		call = m.openOnMySQL
	}
	args := []any{m.nonce, m.hexKey(), orNone(digest(m.req.Request)), int64(m.req.Keep), int64(*m.req.Wait)}
	answer, err := call(ctx, args)
	if err != nil {
		return outcome{}, err
	}
	m.isOpen = m.isOpen && answer == m.prefix()+"run"
	return m.readOpening(ctx, answer)
}

// tryOnce refuses a mark without a result, because its own marks look like that if their work commits halfway.
func (m *mark) tryOnce(ctx context.Context) (outcome, error) {
	query := "SELECT state, result FROM holdfast_try_once(" + postgresName + ", $2, $3, $4)"
	args := []any{m.hexKey(), digest(m.req.Request), int64(m.req.Keep), int64(*m.req.Wait)}
	if m.tx.mysql {
		query, args = m.mysqlTryOnce(), nil
	}
	var state, stored []byte
	if err := m.tx.queryRow(ctx, query, args...).Scan(&state, &stored); err != nil {
		return outcome{}, translate(err)
	}
	switch string(state) {
	case "run":
		return outcome{}, nil
	case "mismatch":
		return outcome{}, errMismatch(m.key)
	case "done":
		if len(stored) == 0 {
			return outcome{}, fail("HF_ETRANSACTION",
				"%q has a mark but no result; its work may have committed halfway", m.key)
		}
		return outcome{stored: stored, wasDone: true}, nil
	}
	return outcome{}, errUnknownAnswer(string(state))
}

func (m *mark) close(ctx context.Context, stored []byte) error {
	if m.tx.mysql {
		return m.closeOnMySQL(ctx, stored)
	}
	return m.closeOnPostgres(ctx, stored)
}
