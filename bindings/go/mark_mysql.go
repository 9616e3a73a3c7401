// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"fmt"
)

// openOnMySQL also gives up for a result whose hexadecimal form exceeds max_allowed_packet. The server then either
// fails, or answers NULL.
func (m *mark) openOnMySQL(ctx context.Context, args []any) (string, error) {
	const tooLarge = "Error 1301"
	if !isText(m.key) { // holdfast_open would give the row another name
		return "", errNoScope
	}
	err := m.tx.exec(ctx, fmt.Sprintf("CALL holdfast_open('%s', '-', '%s', '%s', %d, %d)", args...))
	if isMissingRoutine(err) || serverCode(err) == tooLarge {
		return "", errNoScope
	}
	if err != nil {
		return "", err
	}
	m.isOpen = true
	var answer sql.NullString
	if err := m.tx.queryRow(ctx, "SELECT @holdfast_answer").Scan(&answer); err != nil || answer.Valid {
		return answer.String, translate(err)
	}
	return "", errNoScope
}

func (m *mark) mysqlTryOnce() string {
	return fmt.Sprintf("CALL holdfast_try_once(CONVERT(X'%s' USING utf8mb4), '%s', %d, %d)",
		m.hexKey(), digest(m.req.Request), int64(m.req.Keep), int64(*m.req.Wait))
}

// closeOnMySQL sends the result in hexadecimal, because the server may convert a parameter as if it were text.
// A large result might then exceed max_allowed_packet, so it is a parameter after all, and its digest is checked first.
func (m *mark) closeOnMySQL(ctx context.Context, stored []byte) error {
	const largestInHex = 256 << 10
	if len(stored) <= largestInHex {
		return m.closeWith(ctx, fmt.Sprintf("X'%x'", stored))
	}
	ask := func(statement string) (answer string, err error) {
		err = m.tx.queryRow(ctx, statement).Scan(&answer)
		return answer, err
	}
	if err := checkPacket(len(stored), ask); err != nil {
		return err
	}
	var arrived string
	var fitsInHex bool
	query := fmt.Sprintf("SELECT SHA2(?, 256), COALESCE(LENGTH(HEX(REPEAT(X'00', %d))), 0) > 0", len(stored))
	if err := m.tx.queryRow(ctx, query, stored).Scan(&arrived, &fitsInHex); err != nil {
		return translate(err)
	}
	if arrived != fmt.Sprintf("%x", sha256.Sum256(stored)) {
		return fail("HF_EINVALID", "the connection would change this large result; "+
			"give character_set_client and character_set_connection the same value")
	}
	if !fitsInHex && !m.isOld {
		if err := m.reopenAsOld(ctx); err != nil {
			return err
		}
	}
	return m.closeWith(ctx, "?", stored)
}

// closeWith stores the bytes that an expression in SQL gives.
func (m *mark) closeWith(ctx context.Context, expression string, args ...any) error {
	call := fmt.Sprintf("CALL holdfast_close('%s', '%s', HEX(%s))", m.nonce, m.hexKey(), expression)
	if m.isOld {
		call = fmt.Sprintf("CALL holdfast_complete(CONVERT(X'%s' USING utf8mb4), %s)", m.hexKey(), expression)
	}
	if err := m.tx.exec(ctx, call, args...); err != nil {
		return err
	}
	m.isOpen = false
	return nil
}

// reopenAsOld is for MariaDB, whose HEX stops at max_allowed_packet, so that only holdfast_complete can store a larger
// result. That routine needs a mark of holdfast_try_once, which replaces only an expired one. So that one statement
// runs at the last second of the server's clock. holdfast_complete then sets the expiry by the true time.
func (m *mark) reopenAsOld(ctx context.Context) error {
	if err := m.closeWith(ctx, fmt.Sprintf("X'%x'", emptyResult())); err != nil {
		return err
	}
	m.isOld = true
	return m.tx.exec(ctx, "SET STATEMENT timestamp = 2147483647 FOR "+m.mysqlTryOnce())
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
