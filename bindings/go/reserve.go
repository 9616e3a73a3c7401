// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
)

// A reservedSession is a transaction of database/sql whose connection stays ours after the transaction has ended, even
// if the work or a timeout has ended it. So the connection never enters the pool with MySQL's permission to write, and
// the question after the commit need not wait for the pool.
type reservedSession struct {
	sqlSession
	pool         *sql.DB
	conn         *sql.Conn
	dialect      Dialect
	isPlainMySQL bool
	stopCleanup  func() bool
	willAsk      bool
}

// A connBeginner takes a connection out of a pool, and begins a library's transaction on it. If only the second step
// fails, it returns the connection too.
type connBeginner func() (*sql.Conn, sqlTx, error)

func beginReserved(ctx context.Context, pool *sql.DB, dialect Dialect, begin connBeginner) (Session, error) {
	queryArgs, err := queryArgsOfPool(ctx, pool)
	if err != nil {
		return nil, err
	}
	conn, tx, err := skipDeadConnections(pool, begin)
	if err != nil {
		return nil, err
	}
	s := &reservedSession{sqlSession: newSQLSession(tx, queryArgs), pool: pool, conn: conn, dialect: dialect}
	s.isPlainMySQL = dialect == MySQLDialect && driverConnType(conn) == "*mysql.mysqlConn"
	// An adapter that wraps ours may end the transaction without this session, or with a timeout of its own.
	s.stopCleanup = context.AfterFunc(ctx, func() {
		patient, cancel := patiently(ctx)
		defer cancel()
		defer conn.Close()
		_ = tx.Rollback()
		s.revoke(patient)
	})
	return s, nil
}

// driverConnType reveals a wrapper even if its connector reports the inner driver.
func driverConnType(conn *sql.Conn) (name string) {
	_ = conn.Raw(func(driverConn any) error {
		name = typeName(driverConn)
		return nil
	})
	return name
}

// skipDeadConnections does what a pool's BeginTx would: after a restart of the server, all idle connections are dead.
func skipDeadConnections(pool *sql.DB, begin connBeginner) (*sql.Conn, sqlTx, error) {
	for retries := pool.Stats().Idle + 2; ; retries-- {
		conn, tx, err := begin()
		if err != nil && conn != nil {
			conn.Close()
		}
		if !errors.Is(err, driver.ErrBadConn) || retries == 0 {
			return conn, tx, err
		}
	}
}

func (s *reservedSession) Commit(ctx context.Context) error {
	return await(ctx, func() error {
		err := s.tx.Commit()
		if err != nil || !s.willAsk {
			s.stopCleanup()
			s.conn.Close()
		}
		return err
	})
}

func (s *reservedSession) Rollback(ctx context.Context) error {
	return s.releaseAfter(ctx, func() error {
		err := s.tx.Rollback()
		if err == nil {
			s.revoke(ctx)
		} else if s.dialect == MySQLDialect {
			discard(s.conn)
		}
		return err
	})
}

func (s *reservedSession) revoke(ctx context.Context) {
	if s.dialect == MySQLDialect && s.onConn().Exec(ctx, revokeWrites) != nil {
		discard(s.conn)
	}
}

func (s *reservedSession) prepareToAsk(asker) asker {
	s.willAsk = true
	return func(ctx context.Context, q question) error {
		return s.releaseAfter(ctx, func() error { return s.ask(ctx, q) })
	}
}

func (s *reservedSession) ask(ctx context.Context, q question) error {
	if s.dialect == PostgresDialect {
		return q(ctx, s.onConn())
	}
	tx, err := s.conn.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	return q(ctx, sqlSender{tx, s.queryArgs})
}

// releaseAfter returns the connection to the pool after its last step, even if that step outlasts ctx.
func (s *reservedSession) releaseAfter(ctx context.Context, step func() error) error {
	s.stopCleanup()
	return await(ctx, func() error {
		defer s.conn.Close()
		return step()
	})
}

func (s *reservedSession) onConn() sender { return sqlSender{s.conn, s.queryArgs} }

func discard(conn *sql.Conn) { _ = conn.Raw(func(any) error { return driver.ErrBadConn }) }
