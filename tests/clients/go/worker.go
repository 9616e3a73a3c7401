// SPDX-License-Identifier: MIT

// The Go worker of the contract test. ../workers.py describes its commands.
package main

import (
	"bufio"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"net/url"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	_ "github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5"
	_ "github.com/jackc/pgx/v5/stdlib"
	"holdfast"
)

var (
	ctx   = context.Background()
	input = bufio.NewScanner(os.Stdin)
	store *holdfast.Store
	grant *holdfast.Grant

	begin            func()
	commit, rollback func() error
	queryRow         func(string) interface{ Scan(...any) error }
	tx               holdfast.Tx
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func connect(driver, address string) {
	if driver == "pgx" {
		conn := must(pgx.Connect(ctx, address))
		begin = func() {
			t := must(conn.Begin(ctx))
			tx = holdfast.Pgx(t)
			commit, rollback = func() error { return t.Commit(ctx) }, func() error { return t.Rollback(ctx) }
			queryRow = func(text string) interface{ Scan(...any) error } { return t.QueryRow(ctx, text) }
		}
		return
	}
	name, adapt := "pgx", holdfast.Postgres
	if u := must(url.Parse(address)); driver == "mysql" {
		name, adapt, address = "mysql", holdfast.MySQL, fmt.Sprintf("%s@tcp(%s)%s", u.User, u.Host, u.Path)
	}
	db := must(sql.Open(name, address))
	begin = func() {
		t := must(db.Begin())
		tx, commit, rollback = adapt(t), t.Commit, t.Rollback
		queryRow = func(text string) interface{ Scan(...any) error } { return t.QueryRow(text) }
	}
}

func query(text string) (value int) {
	if err := queryRow(text).Scan(&value); !errors.Is(err, sql.ErrNoRows) {
		check(err)
	}
	return value
}

func work(g *holdfast.Grant, log *os.File) {
	context.AfterFunc(g.Context(), func() { fmt.Fprintln(log, "ended", time.Now().UnixMilli()) })
	for at := time.Now(); g.Left() > 0; at = time.Now() {
		fmt.Fprintln(log, "work", at.UnixMilli())
		time.Sleep(10 * time.Millisecond)
	}
}

func crowd(name string, callers int, log *os.File) {
	var group sync.WaitGroup
	group.Add(callers)
	for i := 0; i < callers; i++ {
		go func() {
			defer group.Done()
			g := must(store.Lock(ctx, name))
			fmt.Fprint(log, "(")
			time.Sleep(time.Millisecond)
			fmt.Fprint(log, ")")
			check(g.Unlock())
		}()
	}
	group.Wait()
}

func settle(order, point string, locked bool) {
	if locked {
		grant = must(store.Lock(ctx, "settle:"+order))
		defer grant.Unlock()
	}
	step := func(name string) int {
		if name == point {
			fmt.Println("paused")
			input.Scan()
		}
		begin()
		if locked {
			check(grant.Guard(ctx, tx))
		}
		value := query(fmt.Sprintf("SELECT settlement_%s('%s')", name, order))
		check(commit())
		return value
	}
	if step("begin") == 0 {
		step("charge")
	}
	step("finish")
}

func appendTo(path string) *os.File {
	return must(os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600))
}

func execute(command string, w []string) any {
	switch command {
	case "open":
		store = must(holdfast.Open(ctx, w[0], holdfast.Watchdog(must(time.ParseDuration(w[1]+"ms")))))
	case "lock":
		grant = must(store.LockAll(ctx, w))
	case "hold":
		grant = must(store.Lock(ctx, w[0]))
		go work(grant, appendTo(w[1]))
	case "left":
		return grant.Left().Milliseconds()
	case "release":
		check(grant.Unlock())
	case "crowd":
		crowd(w[0], must(strconv.Atoi(w[1])), appendTo(w[2]))
	case "once":
		answer := func(context.Context, *holdfast.Grant) ([]byte, error) { return []byte(w[2]), nil }
		return string(must(store.Once(ctx, w[0], answer, holdfast.Request([]byte(w[1])), holdfast.Keep(time.Hour))))
	case "connect":
		connect(w[0], w[1])
	case "begin":
		begin()
	case "commit":
		check(commit())
	case "rollback":
		_ = rollback()
	case "sql":
		return query(w[0])
	case "guard":
		check(grant.Guard(ctx, tx))
	case "once_in":
		return string(must(holdfast.OnceIn(ctx, tx, w[0], func() (_ []byte, err error) {
			defer func() { err, _ = recover().(error) }() // query panics, but an application's work returns its error
			for _, statement := range w[3:] {
				query(statement)
			}
			return []byte(w[2]), nil
		}, holdfast.Request([]byte(w[1])), holdfast.Wait(time.Second))))
	case "settle":
		settle(w[0], w[1], w[2] == "locked")
	}
	return ""
}

func answer(words []string) {
	defer func() {
		if err, failed := recover().(error); failed {
			known := &holdfast.Error{Code: "other"}
			errors.As(err, &known)
			fmt.Printf("%s %q\n", known.Code, err)
		}
	}()
	fmt.Println("ok", execute(words[0], words[1:]))
}

func main() {
	if len(os.Args) == 5 && os.Args[1] == "service" {
		if err := runService(os.Args[2], os.Args[3], appendTo(os.Args[4])); err != nil {
			log.Fatal(err)
		}
		return
	}
	signal.Notify(make(chan os.Signal, 1), syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP)
	for input.Scan() {
		words := strings.Split(input.Text(), "\t")
		answer(words)
	}
}
