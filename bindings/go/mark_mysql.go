// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"fmt"
)

func (m *mark) openOnMySQL(ctx context.Context, args []any) (outcome, error) {
	const tooLarge = "Error 1301"
	err := m.tx.exec(ctx, fmt.Sprintf("CALL holdfast_open('%s', '-', '%s', '%s', %d, %d)", args...))
	if serverCode(err) == tooLarge {
		return m.readLarge(ctx)
	}
	if err != nil {
		return outcome{}, err
	}
	m.isOpen = true
	var answer sql.NullString
	if err := m.tx.queryRow(ctx, "SELECT @holdfast_answer").Scan(&answer); err != nil {
		return outcome{}, translate(err)
	}
	if !answer.Valid {
		return m.readLarge(ctx)
	}
	m.isOpen = answer.String == m.prefix()+"run"
	return m.readOpening(answer.String)
}

// readLarge reads a result whose hexadecimal form exceeds max_allowed_packet, for which holdfast_open either fails or
// answers NULL. The read locks, because the transaction's snapshot may be older than the row.
func (m *mark) readLarge(ctx context.Context) (outcome, error) {
	const query = "SELECT request, result FROM holdfast_done WHERE name = X'%x' LOCK IN SHARE MODE"
	name, err := m.tx.rowName(ctx, m.key)
	if err != nil {
		return outcome{}, err
	}
	var request, stored []byte
	if err := m.tx.queryRow(ctx, fmt.Sprintf(query, name)).Scan(&request, &stored); err != nil {
		return outcome{}, translate(err)
	}
	if string(request) != m.digest { // so the NULL had another cause
		return outcome{}, errUnknownAnswer("NULL")
	}
	return outcome{stored: stored, wasDone: true}, nil
}

// rowName returns the name of the row that holdfast_open uses for a key. For a key with a NUL, that is its hash,
// unless a stored mark has the key itself.
func (tx Tx) rowName(ctx context.Context, key string) (string, error) {
	if isText(key) {
		return key, nil
	}
	rows, err := txSender{tx}.Query(ctx, fmt.Sprintf("SELECT COUNT(*) FROM holdfast_done WHERE name = X'%x'", key))
	if rows == "0" {
		return hashedName(key), nil
	}
	return key, err
}

// closeOnMySQL sends the result in hexadecimal, because the server may convert a parameter as if it were text.
func (m *mark) closeOnMySQL(ctx context.Context, stored []byte) error {
	call := fmt.Sprintf("CALL holdfast_close('%s', '%s', '%x')", m.nonce, m.hexKey(), stored)
	err := checkPacket(ctx, txSender{m.tx}, len(call))
	if err == nil {
		err = m.tx.exec(ctx, call)
	}
	m.isOpen = err != nil
	return err
}

// abandon takes a scope that was not closed off MySQL's list, which no rollback resets. A Transact around this call
// could not close otherwise. holdfast_undo would need a right that no other call of this package needs.
func (m *mark) abandon(ctx context.Context) {
	const pop = "SELECT SUBSTR(@holdfast_scopes, IF(SUBSTR(@holdfast_scopes, 2, 64) = '%x', 66, 1)) " +
		"INTO @holdfast_scopes"
	if !m.isOpen {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), databaseWait)
	defer cancel()
	_ = m.tx.exec(ctx, fmt.Sprintf(pop, sha256.Sum256([]byte(m.nonce+m.hexKey()))))
}
