// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"
)

const garbledSavepoint = "holdfast_garbled"

// charsetRefusal matches the server's code for text that a charset cannot hold.
var charsetRefusal = regexp.MustCompile(`^(22021|22P05|Error (1300|1366|1977|3854|3988))$`)

// markNames returns the name under which OnceIn marks a key, which is nearly always the key itself. It may also return
// a garbled name, under which the key may have a stored mark.
//
// Release 0.4.0 sent the key as text, so a connection in latin1 stored "é" as "Ã©". Those marks still count.
func (tx Tx) markNames(ctx context.Context, key string) (name, garbled string, err error) {
	if !strings.ContainsFunc(key, func(r rune) bool { return r >= utf8.RuneSelf }) {
		return key, "", nil
	}
	garbled, err = tx.garbledName(ctx, key)
	if err != nil || garbled == key && utf8.ValidString(key) {
		return key, "", err
	}
	if !isText(key) {
		return hashedName(key), garbled, nil
	}
	if garbled == "" {
		return key, "", nil
	}
	if isTaken, err := tx.isGarbledName(ctx, key); isTaken || err != nil {
		return garbled, "", err
	}
	return key, garbled, nil
}

// readGarbled looks for a mark under a garbled name, while the key's own mark is open. If there is one, it takes that
// open mark back. It opens the name and rolls back, because a SELECT would fix MySQL's snapshot before the work.
func (tx Tx) readGarbled(ctx context.Context, name string, terms markTerms) (outcome, error) {
	if row, err := tx.rowName(ctx, name); row != name || err != nil { // a row with its hash belongs to another key
		return outcome{}, err
	}
	if err := tx.exec(ctx, "SAVEPOINT "+garbledSavepoint); err != nil {
		return outcome{}, err
	}
	m := &mark{tx: tx, markTerms: terms}
	defer m.abandon(ctx)
	out, err := m.open(ctx, name)
	if err != nil {
		return outcome{}, err
	}
	if out.wasDone {
		return out, tx.exec(ctx, "ROLLBACK TO SAVEPOINT "+onceSavepoint)
	}
	return out, tx.exec(ctx, "ROLLBACK TO SAVEPOINT "+garbledSavepoint)
}

// storedOrNew takes the place of readGarbled on MariaDB, in a transaction that can have no savepoint.
func (tx Tx) storedOrNew(ctx context.Context, garbled, name string) (string, error) {
	const query = "SELECT COUNT(*) FROM holdfast_done WHERE name = X'%x' AND expires_at > UTC_TIMESTAMP(3)"
	rows, err := txSender{tx}.Query(ctx, fmt.Sprintf(query, garbled))
	if rows == "0" {
		return name, nil
	}
	return garbled, err
}

// isGarbledName reports whether a name is the garbled name of another key in UTF-8, as "Ã©" is that of "é" in latin1.
// Then the key "Ã©" must not use it, or the two keys would become one.
func (tx Tx) isGarbledName(ctx context.Context, name string) (bool, error) {
	query, args := "SELECT convert_from(decode($1, 'hex'), 'UTF8')", []any{hex.EncodeToString([]byte(name))}
	if tx.mysql {
		query, args = fmt.Sprintf("SELECT CONVERT(X'%x' USING utf8mb4)", name), nil
	}
	var other []byte // the name, in the connection's charset
	if err := tx.queryRow(ctx, query, args...).Scan(&other); err != nil {
		return false, tx.forgiveCharset(ctx, err)
	}
	if string(other) == name || !utf8.Valid(other) {
		return false, nil
	}
	garbled, err := tx.garbledName(ctx, string(other))
	return garbled == name, err
}

// garbledName returns what the connection makes of a key that is sent as text. It returns "" if the server refuses
// the key, or if the key does not come back unchanged, because other keys may then have the same name.
func (tx Tx) garbledName(ctx context.Context, key string) (string, error) {
	query := "SELECT $1::text, encode(convert_to($2::text, 'UTF8'), 'hex')"
	if tx.mysql {
		query = "SELECT CONVERT(? USING utf8mb4), HEX(CONVERT(? USING utf8mb4))"
	}
	var echo, digits []byte
	if err := tx.queryRow(ctx, query, key, key).Scan(&echo, &digits); err != nil {
		return "", tx.forgiveCharset(ctx, err)
	}
	name, err := hex.DecodeString(string(digits))
	if err != nil {
		return "", errUnknownAnswer(string(digits))
	}
	isFaithful := string(echo) == key || string(name) == key
	isStorable := utf8.ValidString(strings.ReplaceAll(string(name), "\xed", "\xee")) // MariaDB also takes surrogates
	if !isFaithful || !isStorable || len(name) > keyMax {
		return "", nil
	}
	return string(name), nil
}

// hashedName returns the name that holdfast_open gives to a key which the database's text cannot hold.
func hashedName(key string) string {
	return fmt.Sprintf("#holdfast-sha256-%x", sha256.Sum256([]byte(key)))
}

// forgiveCharset lets the transaction go on if err only says that a charset cannot hold a text. It returns any other.
func (tx Tx) forgiveCharset(ctx context.Context, err error) error {
	if !charsetRefusal.MatchString(serverCode(err)) {
		return translate(err)
	}
	if tx.mysql {
		return nil
	}
	return tx.exec(ctx, "ROLLBACK TO SAVEPOINT "+onceSavepoint)
}

func isText(key string) bool { return utf8.ValidString(key) && !strings.Contains(key, "\x00") }
