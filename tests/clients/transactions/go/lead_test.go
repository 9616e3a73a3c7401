// SPDX-License-Identifier: MIT

package main

import (
	"context"
	"database/sql"
	"io"
	"log"
	"os"
	"testing"
	"time"

	"holdfast"
)

func TestALeaderIsStoppedWhileItUsesItsDatabase(t *testing.T) {
	log.SetOutput(io.Discard)
	defer log.SetOutput(os.Stderr)
	forEachServer(t, func(t trial) {
		drivers, sleep := []string{"pgx", "postgres", bunDriver}, "SELECT pg_sleep(0.001)"
		if t.server.isMySQL {
			drivers, sleep = []string{"mysql"}, "DO SLEEP(0.001)"
		}
		for _, driver := range drivers {
			pool := t.openPoolOf(driver)
			for delay := time.Duration(0); delay < 20*time.Millisecond; delay += 500 * time.Microsecond {
				running, stop := context.WithCancel(ctx)
				t.expect(t.store.Lead(running, t.name, func(ctx context.Context, _ *holdfast.Grant) error {
					time.AfterFunc(delay, stop)
					return repeatUntilError(ctx, pool, sleep)
				}), nil)
			}
		}
	})
}

func repeatUntilError(ctx context.Context, pool *sql.DB, statement string) (err error) {
	for err == nil {
		err = sqlLibrary{db: pool}.inTransaction(ctx, func(tx *sql.Tx) error {
			if _, err := tx.ExecContext(ctx, statement); err != nil {
				return err
			}
			return errOf(tx.Exec(statement))
		})
	}
	return err
}
