// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"crypto/rand"
	"database/sql"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
)

// routines calls holdfast_open and holdfast_close in one transaction. Every argument is a number, a stamp or
// hexadecimal, so the statements need no escaping, and no charset can change them.
type routines struct {
	session Session
	dialect Dialect
	plan    plan
	nonce   string // ties the close and the answers to this opening
}

func newRoutines(dialect Dialect, p plan) (routines, error) {
	var nonce [16]byte
	_, err := rand.Read(nonce[:])
	return routines{dialect: dialect, plan: p, nonce: hex.EncodeToString(nonce[:])}, err
}

// open guards the stamps and opens the key's mark. Unless the outcome wasDone, the work and the close must follow.
func (r routines) open(ctx context.Context) (outcome, error) {
	p := r.plan
	call := fmt.Sprintf("holdfast_open('%s', '%s', '%s', '%s', %d, %d)", r.nonce,
		orNone(strings.Join(p.stamps(), ",")), r.hexKey(), orNone(p.digest), int64(p.keep), int64(p.wait))
	if r.dialect == PostgresDialect {
		return r.readOpening(ctx, "SELECT "+call+" AS v")
	}
	if err := r.session.Exec(ctx, "CALL "+call); err != nil {
		return outcome{}, translateRoutine(ctx, err)
	}
	if p.key == "" { // the only answer without a key is "run"
		return outcome{}, nil
	}
	return r.readOpening(ctx, "SELECT @holdfast_answer AS v")
}

func (r routines) readOpening(ctx context.Context, query string) (outcome, error) {
	answer, err := r.ask(ctx, query)
	if err != nil {
		return outcome{}, err
	}
	switch answer {
	case "run":
		return outcome{}, nil
	case "mismatch":
		return outcome{}, errMismatch(r.plan.key)
	case "bare":
		return outcome{}, errNoResult(r.plan.key)
	case "unfinished":
		return outcome{}, fail("HF_ETRANSACTION", "the work of %q has committed halfway; "+
			"check its effects, and then delete its row in holdfast_done", r.plan.key)
	}
	digits, isDone := strings.CutPrefix(answer, "done:")
	stored, err := hex.DecodeString(digits)
	if !isDone || err != nil {
		return outcome{}, errUnknownAnswer(answer)
	}
	return outcome{stored: stored, wasDone: true}, nil
}

// close proves that this is still the healthy transaction that was opened, and completes the mark.
func (r routines) close(ctx context.Context, stored []byte) error {
	if r.plan.key == "" {
		stored = nil
	}
	call := fmt.Sprintf("holdfast_close('%s', '%s', '%s')", r.nonce, r.hexKey(), orNone(hex.EncodeToString(stored)))
	if r.dialect == MySQLDialect {
		return translateRoutine(ctx, r.session.Exec(ctx, "CALL "+call))
	}
	answer, err := r.ask(ctx, "SELECT "+call+" AS v")
	if err == nil && answer != "closed" {
		return errUnknownAnswer(answer)
	}
	return err
}

// ask returns a routine's answer, without the prefix that shows it to be meant for this opening.
func (r routines) ask(ctx context.Context, query string) (string, error) {
	whole, err := r.session.Query(ctx, query)
	if err != nil {
		return "", translateRoutine(ctx, err)
	}
	answer, isOurs := strings.CutPrefix(whole, "hf1:"+r.nonce+":")
	if !isOurs {
		return "", errUnknownAnswer(whole)
	}
	return answer, nil
}

func (r routines) hexKey() string { return orNone(hex.EncodeToString([]byte(r.plan.key))) }

func orNone(argument string) string {
	if argument == "" {
		return "-"
	}
	return argument
}

// translateRoutine is translate for the statements of Transact. It also explains a transaction that the work has
// ended, and makes sure that the end of ctx is visible, for which some drivers have an error of their own.
func translateRoutine(ctx context.Context, err error) error {
	const pgxTxClosed = "tx is closed"
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil && !errors.Is(err, ctx.Err()):
		return fmt.Errorf("%w: %w", ctx.Err(), err)
	case errors.Is(err, sql.ErrTxDone) || err.Error() == pgxTxClosed:
		return fail("HF_ETRANSACTION", "%w; the work must leave the commit and the rollback to Transact", err)
	}
	return translate(err)
}

func errMismatch(key string) error {
	return fail("HF_MISMATCH", "%q was done for another request; use a new key", key)
}

func errNoResult(key string) error {
	return fail("HF_ETRANSACTION", "%q has a mark but no result; its work may have committed halfway", key)
}

func errUnknownAnswer(answer string) error {
	return fail("HF_ETRANSACTION", "the database gave the unknown answer %.100q; check that the guards' schema is "+
		"unchanged, and that no proxy or setting of the connection changes text", answer)
}
