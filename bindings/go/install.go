// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"
)

// A module cannot embed files from outside its folder, so it has copies of the schemas.
//go:generate ../../scripts/tools/copy-sql-to-go

//go:embed schema/postgresql.sql schema/mysql.sql
var schemas embed.FS

//go:embed schema/mysql_existing.sql
var existingQuery string

//go:embed schema/mysql_too_old.sql
var tooOldQuery string

//go:embed schema/mysql_replace.sql
var replacement string

// withoutNotice drops the first line of a copy, which says that the file is generated.
func withoutNotice(file string) string {
	_, text, _ := strings.Cut(file, "\n")
	return text
}

var createdName = regexp.MustCompile(`IF NOT EXISTS (holdfast_\w+)`)

// InstallGuards creates or upgrades the tables and routines that [Transact], [LockIn], [OnceIn] and [Grant.Guard] need.
// It is safe at each start. Unless the schema is current, the account needs the right to create tables and routines.
//
// It returns [ErrTransaction] inside a transaction, if the account or the server may not make a change that is needed,
// and if the schema needs a repair, as when its tables were dropped.
func InstallGuards[T any](ctx context.Context, db Database[T]) error {
	if err := db.checkExec(ctx); err != nil {
		return err
	}
	err := db.install(ctx)
	switch {
	case err == nil || errors.Is(err, ErrUnsupported):
		return err
	case codesNeedsRepair.has(refusalCode(err)):
		return fail("HF_ETRANSACTION", "%w", err)
	case codesMayNotInstall.has(codeAndText(err)):
		return fail("HF_ETRANSACTION", "cannot install the guards: %w; %s", err, adviceToInstall(db.Dialect))
	}
	return fmt.Errorf("holdfast: cannot install the guards for %s: %w", db.Dialect, err)
}

// InstallOptions are the options of [InstallGuardsWith].
type InstallOptions struct {
	// TakeOver lets a waiter end a transaction that has been silent for this long, even if it holds only a transaction
	// lock and is healthy. Without it, take-over ends only a holder that has lost a store's lock, after 5 s of silence;
	// see docs/operation/take-over.md. It takes whole seconds up to a day. With 0, the database's setting stays.
	TakeOver time.Duration
}

// InstallGuardsWith is [InstallGuards] with options.
func InstallGuardsWith[T any](ctx context.Context, db Database[T], options InstallOptions) error {
	silence := options.TakeOver
	if silence < 0 || silence > 24*time.Hour || silence%time.Second != 0 {
		return fail("HF_EINVALID", "TakeOver must be whole seconds up to a day, like 30*time.Second, not %v", silence)
	}
	if err := InstallGuards(ctx, db); err != nil || silence == 0 {
		return err
	}
	verb := "SELECT"
	if db.Dialect == MySQLDialect {
		verb = "CALL"
	}
	return translate(db.Exec(ctx, fmt.Sprintf("%s holdfast_take_over(%d)", verb, silence/time.Second)))
}

func (db Database[T]) install(ctx context.Context) error {
	schema, err := schemas.ReadFile("schema/" + string(db.Dialect) + ".sql")
	if err != nil {
		return err
	}
	existing, err := db.existingNames(ctx)
	if err != nil {
		return err
	}
	for _, statement := range statementsOf(string(schema)) {
		switch name := createdName.FindStringSubmatch(statement); {
		case name != nil && strings.Contains(existing, "<"+name[1]+">"):
		case name != nil && strings.Contains(existing, "("+name[1]+")"):
			err = db.inSession(ctx, func(session Session) error { return replace(ctx, session, name[1], statement) })
		default:
			err = db.Exec(ctx, statement)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func statementsOf(file string) []string {
	text := strings.ReplaceAll(withoutNotice(file), "\r\n", "\n") // git may have changed the line ends
	return strings.Split(text, "\n----\n")
}

// replace puts the procedure that a statement creates in the place of an outdated one, on MySQL.
func replace(ctx context.Context, session Session, name, creation string) error {
	_, definition, _ := strings.Cut(creation, "CREATE PROCEDURE IF NOT EXISTS ")
	steps, fill := statementsOf(replacement), strings.NewReplacer("NAME", name, "DEFINITION", definition)
	for _, step := range steps {
		if err := session.Exec(ctx, fill.Replace(step)); err != nil {
			patient, cancel := patiently(ctx)
			defer cancel()
			_ = session.Exec(patient, fill.Replace(steps[len(steps)-1])) // it restores the session
			return err
		}
	}
	return nil
}

// existingNames lists what MySQL must not create again, because it would wait for open transactions, and what is
// outdated. It refuses a server that is too old for the schema.
func (db Database[T]) existingNames(ctx context.Context) (names string, err error) {
	if db.Dialect != MySQLDialect || db.Begin == nil {
		return "", nil
	}
	err = db.inSession(ctx, func(session Session) error {
		answer, err := session.Query(ctx, withoutNotice(tooOldQuery))
		if err != nil {
			return err
		}
		if strings.Contains(answer, "MySQL") {
			return fail("HF_EUNSUPPORTED", "%s", answer)
		}
		names, err = session.Query(ctx, withoutNotice(existingQuery))
		return err
	})
	return names, err
}

// inSession begins a transaction only because that keeps the steps on one connection.
func (db Database[T]) inSession(ctx context.Context, steps func(Session) error) error {
	_, session, release, err := db.beginDetached(ctx)
	if err != nil {
		return err
	}
	defer release()
	defer func() {
		patient, cancel := patiently(ctx)
		defer cancel()
		_ = session.Rollback(patient)
	}()
	return steps(session)
}

// PruneGuards deletes all expired marks, and guards that were unused for 8 days. It commits in batches, so inside a
// transaction it returns [ErrTransaction].
//
// Few programs need it. PostgreSQL prunes by itself. On MySQL, calls prune for their rows, if Holdfast can reach a
// connection outside the transaction. That is not so for a transaction of [MySQL] without [TakeOverThrough].
func PruneGuards[T any](ctx context.Context, db Database[T]) error {
	if err := db.checkExec(ctx); err != nil {
		return err
	}
	return translate(db.Exec(ctx, "CALL holdfast_prune()"))
}

func (db Database[T]) checkExec(ctx context.Context) error {
	if db.Exec == nil {
		return fail("HF_EINVALID", "the Database has no Exec; set it, or use an adapter such as FromSQL")
	}
	return db.check(ctx)
}
