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

// postgresName is the text whose UTF-8 the first parameter has in hexadecimal.
const postgresName = "convert_from(decode($1, 'hex'), 'UTF8')"

// charsetRefusal matches the server's code for text that a charset cannot hold.
var charsetRefusal = regexp.MustCompile(`^(22021|22P05|Error (1300|1366|1977|3854|3988))$`)

// markNames returns the names of the rows that OnceIn uses for a key. Nearly always that is the key alone.
//
// Earlier versions sent the key as text, so a connection in latin1 stored "é" as "Ã©". Their marks must still count,
// and they must see ours. So on such a connection a key has two rows: the earlier name, and the one that all
// languages share.
func (tx Tx) markNames(ctx context.Context, key string) ([]string, error) {
	if !strings.ContainsFunc(key, func(r rune) bool { return r == 0 || r >= utf8.RuneSelf }) {
		return []string{key}, nil
	}
	earlier, err := tx.earlierName(ctx, key)
	if err != nil {
		return nil, err
	}
	if earlier == key && isText(key) {
		return []string{key}, nil
	}
	shared, err := tx.sharedName(ctx, key)
	if earlier == "" || err != nil {
		return []string{shared}, err
	}
	isTaken, err := tx.isEarlierName(ctx, shared)
	if isTaken {
		return []string{earlier}, err
	}
	return []string{earlier, shared}, err
}

// isEarlierName reports whether a name is the earlier name of another key in UTF-8, as "Ã©" is that of "é" in latin1.
// Then the key "Ã©" must not use it, or the two keys would become one.
func (tx Tx) isEarlierName(ctx context.Context, name string) (bool, error) {
	query, args := "SELECT "+postgresName, []any{hex.EncodeToString([]byte(name))}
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
	earlier, err := tx.earlierName(ctx, string(other))
	return earlier == name, err
}

// earlierName returns what the connection makes of a key that is sent as text. It returns "" if the server refuses
// the key, or if the key does not come back unchanged, because other keys may then have the same name.
func (tx Tx) earlierName(ctx context.Context, key string) (string, error) {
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
	if !isFaithful || !utf8.Valid(name) || len(name) > keyMax {
		return "", nil
	}
	return string(name), nil
}

// sharedName returns the name that holdfast_open gives to a key: the key, or its hash if the database cannot hold it.
func (tx Tx) sharedName(ctx context.Context, key string) (string, error) {
	hashed := fmt.Sprintf("#holdfast-sha256-%x", sha256.Sum256([]byte(key)))
	if !isText(key) {
		return hashed, nil
	}
	if tx.mysql {
		return key, nil
	}
	// The database's own encoding may lack one of the characters.
	if err := tx.exec(ctx, "SELECT length("+postgresName+")", hex.EncodeToString([]byte(key))); err != nil {
		return hashed, tx.forgiveCharset(ctx, err)
	}
	return key, nil
}

// forgiveCharset lets the transaction go on if err only says that a charset cannot hold a text. It returns any other.
func (tx Tx) forgiveCharset(ctx context.Context, err error) error {
	if !charsetRefusal.MatchString(serverCode(err)) {
		return translate(err)
	}
	return tx.exec(ctx, "ROLLBACK TO SAVEPOINT "+onceSavepoint)
}

func isText(key string) bool { return utf8.ValidString(key) && !strings.Contains(key, "\x00") }
