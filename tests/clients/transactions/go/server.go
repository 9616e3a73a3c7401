// SPDX-License-Identifier: MIT

package main

import (
	"database/sql"
	"fmt"
	"net/url"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"
	_ "github.com/lib/pq"
	"holdfast"
)

const poolSize = 4

// A server is a database and the settings of the connections to it.
type server struct {
	url      *url.URL
	isMySQL  bool
	charset  string // empty for the driver's default
	hasHooks bool   // those of late.go
}

func parseServer(address, charset string) (server, error) {
	parsed, err := url.Parse(address)
	if err != nil {
		return server{}, err
	}
	return server{url: parsed, isMySQL: parsed.Scheme == "mysql", charset: charset}, nil
}

func (s server) withHooks() server {
	s.hasHooks = true
	return s
}

func (s server) withPath(path string) server {
	address := *s.url
	address.Path = path
	s.url = &address
	return s
}

// open returns a pool of database/sql and the name of its driver, which on PostgreSQL is postgresDriver.
func (s server) open(postgresDriver string) (*sql.DB, string, error) {
	driver := postgresDriver
	if s.isMySQL {
		driver = "mysql"
	}
	db, err := sql.Open(driver, s.dataSource(driver))
	if err != nil {
		return nil, "", err
	}
	if s.hasHooks {
		db = withLateDriver(db, s.dataSource(driver))
	}
	db.SetMaxOpenConns(poolSize)
	return db, driver, nil
}

func (s server) dataSource(driver string) string {
	settings := url.Values{}
	if s.isMySQL {
		if s.charset != "" {
			settings.Set("charset", s.charset)
		}
		return fmt.Sprintf("%s@tcp(%s)%s?%s", s.url.User, s.url.Host, s.url.Path, settings.Encode())
	}
	settings.Set("sslmode", "disable")
	if s.charset != "" && driver == "pgx" { // lib/pq refuses any encoding but UTF-8
		settings.Set("client_encoding", s.charset)
	}
	return fmt.Sprintf("postgresql://%s@%s%s?%s", s.url.User, s.url.Host, s.url.Path, settings.Encode())
}

func (s server) adaptTx(tx *sql.Tx) holdfast.Tx {
	if s.isMySQL {
		return holdfast.MySQL(tx)
	}
	return holdfast.Postgres(tx)
}
