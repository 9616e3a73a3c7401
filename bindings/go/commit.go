// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// A COMMIT without an error proves nothing. After the close, a goroutine or a hook may have sent a statement that has
// rolled the transaction back. MySQL then commits nothing, and some drivers ignore that PostgreSQL answers "ROLLBACK".
//
// Asking the server takes these further round trips. A call whose key was already done asks nothing.
//   - pgx without a tracer: none, because pgx reports the outcome.
//   - pgx with a tracer, and database/sql, sqlx and GORM on PostgreSQL: one.
//   - database/sql, sqlx and GORM on MySQL: none, because one statement closes the mark and commits. With a wrapped
//     driver such as otelsql: three, which include a second commit.
//   - the user's own adapter, or a wrapped pool: three, through a second call of Database.Begin.

// confirmationWait is long, because it may include the wait for a connection of a busy pool.
const confirmationWait = time.Minute

var errNotCommitted = errors.New("the transaction has not committed: a statement after the work has rolled it back, " +
	"or it is part of another transaction; let the work wait for all its statements, and return their errors")

// A sender sends statements, as a Session does.
type sender interface {
	Exec(ctx context.Context, statement string) error
	Query(ctx context.Context, statement string) (string, error)
}

// A question returns nil if its transaction has committed, and errNotCommitted if it has not.
type question func(ctx context.Context, server sender) error

// An asker gives a question a connection to the server, after the commit.
type asker func(ctx context.Context, q question) error

// An askingSession may have a cheaper asker than a second call of Database.Begin.
type askingSession interface {
	// prepareToAsk is called just before Commit, and returns the asker to use.
	prepareToAsk(usual asker) asker
}

// An ending says how to commit a transaction.
type ending struct {
	commit  func(ctx context.Context) error // it ends the session, also if it fails
	confirm question                        // nil if the server need not or cannot be asked
}

func usualEnding(session Session, confirm question) ending {
	return ending{func(ctx context.Context) error { return translateCommit(session.Commit(ctx)) }, confirm}
}

// commit is not cut short by the end of ctx, because nobody would know its outcome. It gets databaseWait more.
func (t *transaction[T]) commit(ctx context.Context, e ending) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	patient, cancel := outlast(ctx, databaseWait)
	defer cancel()
	ask := t.askInNewTransaction
	if session, ok := t.session.(askingSession); ok && e.confirm != nil {
		ask = session.prepareToAsk(ask)
	}
	t.commitSent = true
	err := e.commit(patient)
	if err != nil && patient.Err() != nil {
		return inDoubt(fmt.Errorf("no answer came within %v after the context ended: %w", databaseWait, ctx.Err()))
	}
	if err != nil || e.confirm == nil {
		return t.noteEnded(ctx, err)
	}
	return confirmCommit(patient, ask, e.confirm)
}

func confirmCommit(ctx context.Context, ask asker, q question) error {
	ctx, cancel := context.WithTimeout(ctx, confirmationWait)
	defer cancel()
	switch err := ask(ctx, q); {
	case err == nil:
		return nil
	case errors.Is(err, errNotCommitted):
		return fail("HF_ETRANSACTION", "%w", err)
	default:
		return inDoubt(fmt.Errorf("the server has not confirmed it: %w", withoutCode(err)))
	}
}

func (t *transaction[T]) askInNewTransaction(ctx context.Context, q question) error {
	t.cancel() // an adapter may keep its connection until then, and the pool may have no other
	_, session, err := t.db.Begin(ctx)
	if err != nil {
		return err
	}
	defer session.Rollback(ctx)
	return q(ctx, session)
}

// outlast returns a context that ends this much later than ctx.
func outlast(ctx context.Context, delay time.Duration) (context.Context, context.CancelFunc) {
	longer, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(delay, cancel) })
	return longer, func() {
		stop()
		cancel()
	}
}
