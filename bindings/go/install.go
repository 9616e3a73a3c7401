// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"embed"
	"fmt"
	"strings"
)

// A module cannot embed files from outside its folder, so it has copies of the schemas.
//go:generate cp ../../src/guards/postgresql/schema.sql schema/postgresql.sql
//go:generate cp ../../src/guards/mysql/schema.sql schema/mysql.sql

//go:embed schema/*.sql
var schemas embed.FS

// InstallGuards creates or upgrades the tables and routines that [Transact], [Grant.Guard] and [OnceIn] need. It is
// safe to call again, and older programs keep running. The account needs the right to create tables and routines.
//
// On MySQL an upgrade waits for open guarded transactions, so give ctx a deadline. Inside a transaction,
// InstallGuards returns [ErrTransaction].
func InstallGuards[T any](ctx context.Context, db Database[T]) error {
	if err := db.checkExec(ctx); err != nil {
		return err
	}
	schema, err := schemas.ReadFile("schema/" + string(db.Dialect) + ".sql")
	if err != nil {
		return err
	}
	defer forgetOutdated()
	text := strings.ReplaceAll(string(schema), "\r\n", "\n") // git may have changed the line ends
	for _, statement := range strings.Split(text, "\n----\n") {
		if err := db.Exec(ctx, statement); err != nil {
			return fmt.Errorf("holdfast: cannot install the guards for %s: %w", db.Dialect, err)
		}
	}
	return nil
}

// PruneGuards deletes expired marks, and guards that were unused for 8 days. Call it daily. It commits in batches, so
// inside a transaction it returns [ErrTransaction].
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
