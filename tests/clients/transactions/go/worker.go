// SPDX-License-Identifier: MIT

// The Go worker of the judge in the folder above, which describes its commands.
//
//	worker sql|pgx|sqlx|gorm DATABASE_URL STORE_URL [CHARSET]
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"

	"holdfast"
)

var input = bufio.NewScanner(os.Stdin)

// A library is the way in which an application uses one database library, whose transactions have the type T.
type library[T any] interface {
	adapters[T]

	// inTransaction runs work in the library's own transaction, which it commits unless work fails.
	inTransaction(ctx context.Context, work func(T) error) error
	// peek reads an account outside any transaction.
	peek(ctx context.Context, id string) error
	read(ctx context.Context, tx T, id string) (account, error)
	write(ctx context.Context, tx T, changed account) error
	exec(ctx context.Context, tx T, statement string) error
	execOutside(ctx context.Context, statement string) error
}

type account struct {
	ID      string
	Balance int
}

// A worker performs calls through one library.
type worker[T any] struct {
	library library[T]
	hooked  func() library[T] // the same with the hooks for late statements
	second  func() library[T] // the same in the second database
	store   *holdfast.Store
}

func main() {
	if len(os.Args) != 4 && len(os.Args) != 5 {
		log.Fatal("usage: worker sql|pgx|sqlx|gorm DATABASE_URL STORE_URL [CHARSET]")
	}
	ctx := context.Background()
	server := must(parseServer(os.Args[2], strings.Join(os.Args[4:], "")))
	store := must(holdfast.Open(ctx, os.Args[3]))
	defer store.Close()
	switch os.Args[1] {
	case "sql":
		serve(ctx, openSQL, server, store)
	case "pgx":
		serve(ctx, openPgx, server, store)
	case "sqlx":
		serve(ctx, openSqlx, server, store)
	case "gorm":
		serve(ctx, openGorm, server, store)
	default:
		log.Fatalf("unknown library %q", os.Args[1])
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func serve[T any](ctx context.Context, open func(server) (library[T], error), s server, store *holdfast.Store) {
	lazily := func(s server) func() library[T] { return sync.OnceValue(func() library[T] { return must(open(s)) }) }
	w := worker[T]{must(open(s)), lazily(s.withHooks()), lazily(s.withPath(s.url.Path + "_second")), store}
	input.Buffer(nil, 64<<20)
	fmt.Println("ready")
	for input.Scan() {
		words := strings.Split(input.Text(), "\t")
		result, err := w.perform(ctx, words[0], must(parseCall(words[1:])))
		fmt.Println(strings.ReplaceAll(describe(result, err), "\n", " "))
	}
}

func (w worker[T]) perform(ctx context.Context, command string, c call) (string, error) {
	if len(c.late) > 0 {
		ctx, w.library = withLate(ctx, c.late...), w.hooked()
	}
	switch {
	case command == "unguarded":
		return w.inside(ctx, func(tx T) (string, error) { return w.work(ctx, tx, c, nil) })
	case command != "joined":
		return w.performNew(ctx, command, c)
	case c.isInside:
		return w.inside(ctx, func(T) (string, error) { return w.joined(ctx, c) })
	}
	return w.joined(ctx, c)
}

// inside makes a call inside an open transaction of the library.
func (w worker[T]) inside(ctx context.Context, call func(outer T) (string, error)) (result string, err error) {
	err = w.library.inTransaction(ctx, func(outer T) error {
		result, err = call(outer)
		return err
	})
	return result, err
}

func describe(result string, err error) string {
	var known *holdfast.Error
	switch {
	case err == nil:
		return "ok " + result
	case err == errApplication: // the very error, and not one that wraps it
		return "failed"
	case errors.As(err, &known):
		return fmt.Sprint(known.Code, " ", err)
	}
	return fmt.Sprint("other ", err)
}
