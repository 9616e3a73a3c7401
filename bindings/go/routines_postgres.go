// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"fmt"
	"strconv"
	"strings"
)

type postgresRoutines struct {
	scope
	session Session
}

func (r postgresRoutines) open(ctx context.Context, p plan) (outcome, error) {
	answer, err := r.session.Query(ctx, "SELECT holdfast_open("+r.openingArguments(p)+") AS v")
	if err != nil {
		return outcome{}, translateRoutine(ctx, err)
	}
	return r.readOpening(answer)
}

func (r postgresRoutines) close(ctx context.Context, stored []byte) (ending, error) {
	const query = "SELECT holdfast_close('%s', '%s', '%s') || txid_current() AS v"
	answer, err := r.session.Query(ctx, fmt.Sprintf(query, r.nonce, r.hexKey(), hexOrNone(stored)))
	if err != nil {
		return ending{}, translateRoutine(ctx, err)
	}
	digits, isClosed := strings.CutPrefix(answer, r.prefix()+"closed")
	id, err := strconv.ParseUint(digits, 10, 64)
	if !isClosed || err != nil {
		return ending{}, errUnknownAnswer(answer)
	}
	return usualEnding(r.session, transactionID(id).confirm), nil
}

// abandon has nothing to do, because a rollback undoes all that the routines have set.
func (postgresRoutines) abandon(context.Context) {}

// afterCommit has nothing to do, because the schema prunes by itself.
func (postgresRoutines) afterCommit(context.Context) {}

type transactionID uint64

// confirm believes no replica, which may lag. FOR UPDATE locks nothing, but tells a proxy to choose the primary.
func (id transactionID) confirm(ctx context.Context, server sender) error {
	const query = "SELECT CASE WHEN pg_is_in_recovery() THEN 'replica' ELSE txid_status(%d) END AS v FOR UPDATE"
	status, err := server.Query(ctx, fmt.Sprintf(query, id))
	switch {
	case err != nil || status == "committed":
		return err
	case status == "aborted" || status == "in progress":
		return errNotCommitted
	}
	return fmt.Errorf("the answer is %.100q", status)
}
