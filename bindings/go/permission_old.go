// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// An oldEntry takes the steps of holdfast_enter and holdfast_leave as single statements, for the schema of 0.8.
type oldEntry struct {
	*permission
	text string // in @holdfast_passed
	uses *int64 // what the lock has written into the first name's row; nil if the account may not read that

	databaseCRC int64 // read together with uses
}

var errLockIsGone = errors.New("the lock is gone, as after a deadlock; later writes may have committed by themselves")

func newOldEntry(p *permission) *oldEntry {
	return &oldEntry{permission: p, text: fmt.Sprintf("[%s,%s,%s]", p.tag, p.stamps, strings.Join(p.digests, ","))}
}

// enter also drops the entries of an earlier transaction, which has ended during its work.
func (e *oldEntry) enter(ctx context.Context) error {
	const add = "SELECT CONCAT_WS(_binary'', IF(LEFT(@holdfast_passed, 1) = '[' AND " +
		"LOCATE('[%.16s', @holdfast_passed) = 0, NULL, @holdfast_passed), _binary'%s') INTO @holdfast_passed"
	if err := e.tx.exec(ctx, fmt.Sprintf(add, e.tag, e.text)); err != nil {
		return err
	}
	if err := e.tx.exec(ctx, fmt.Sprintf("CALL holdfast_lock(%s, %d)", e.literal(), e.wait)); err != nil {
		return err
	}
	if !e.permits {
		return e.sendLeave(ctx, false)
	}
	const mayNotRead = "Error 1142"
	err := e.tx.queryRow(ctx, "SELECT uses, CRC32(DATABASE()) "+e.firstRow()).Scan(&e.uses, &e.databaseCRC)
	if serverCode(err) == mayNotRead {
		return nil
	}
	return translate(err)
}

func (e *oldEntry) leave(ctx context.Context, proves bool) error {
	if err := e.remove(ctx, "_binary'"+e.text+"'"); err != nil || !proves || e.uses == nil {
		return err
	}
	const proof = "SELECT COUNT(*) OR CRC32(DATABASE()) <> %d %s " +
		"AND (uses ^ %[3]d) >> 26 & 4294967295 = 0 AND (uses - %[3]d) & 25165824 = 0"
	passes, err := txSender{e.tx}.Query(ctx, fmt.Sprintf(proof, e.databaseCRC, e.firstRow(), *e.uses))
	if isOutOfReach(err) {
		return nil
	}
	if err == nil && passes != "1" {
		return errLockIsGone
	}
	return err
}

func (e *oldEntry) firstRow() string {
	return fmt.Sprintf("FROM holdfast_guards WHERE name = _binary'%s'", e.digests[0])
}
