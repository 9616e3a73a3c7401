// SPDX-License-Identifier: MIT

// The driver for Go, with pgx and go-sql-driver/mysql under database/sql, and with redsync. ../protocol.py describes
// what it does.
package main

import (
	"bufio"
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/redis/go-redis/v9"

	"holdfast"
)

type call struct {
	operation, name, sql string
	size                 int
	work                 func() int64
}

var (
	ctx     = context.Background()
	input   = bufio.NewScanner(os.Stdin)
	serial  atomic.Int64
	closers []func() error
	store   *holdfast.Store
	peer    *redsync.Redsync
	pool    *sql.DB
	db      holdfast.Database[*sql.Tx]
	adapt   func(*sql.Tx) holdfast.Tx
)

func check(err error) {
	if err != nil {
		fmt.Println("failed", err)
		os.Exit(1)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func (c call) perform() int64 {
	switch c.operation {
	case "mutex":
		return c.use(store.Lock(ctx, c.name))
	case "fair":
		return c.use(store.Lock(ctx, c.name, holdfast.Fair()))
	case "reader":
		return c.use(store.ReadLock(ctx, c.name))
	case "writer":
		return c.use(store.WriteLock(ctx, c.name))
	case "semaphore":
		return c.use(store.Semaphore(ctx, c.name, 5))
	case "set":
		return c.use(store.LockAll(ctx, c.names()))
	case "once":
		return c.once(holdfast.Keep(time.Hour))
	case "period":
		return c.once(holdfast.Every("0 3 * * *"), holdfast.Zone("UTC"))
	case "lock-in":
		tx := must(pool.Begin())
		check(holdfast.LockIn(ctx, adapt(tx), c.names(), func() error { return c.update(ctx, tx) }))
		check(tx.Commit())
	case "share-in":
		tx := must(pool.Begin())
		check(holdfast.LockIn(ctx, adapt(tx), nil, func() error { return c.update(ctx, tx) }, holdfast.Shared(c.names()...)))
		check(tx.Commit())
	case "guard":
		check(holdfast.Transact(ctx, store, db, c.names(), c.update))
	case "key":
		return c.key()
	case "holders":
		holders, _, err := store.Holders(ctx, c.name)
		return int64(len(must(holders, err)))
	case "sql":
		return c.statements()
	case "peer-mutex":
		return c.peerMutex()
	default:
		check(errors.New("there is no operation " + c.operation))
	}
	return 1
}

func (c call) names() (names []string) {
	for i := 0; i < c.size; i++ {
		names = append(names, c.name+":"+strconv.Itoa(i))
	}
	return names
}

func (c call) use(grant *holdfast.Grant, err error) int64 {
	check(err)
	defer func() { check(grant.Unlock()) }()
	return c.work()
}

func (c call) peerMutex() int64 {
	mutex := peer.NewMutex(c.name)
	check(mutex.Lock())
	yield := c.work()
	if !must(mutex.Unlock()) {
		return 0
	}
	return yield
}

func (c call) checkResult(result []byte, err error) {
	if len(must(result, err)) != c.size {
		check(errors.New("the result is wrong"))
	}
}

func (c call) once(options ...holdfast.Option) (runs int64) {
	c.checkResult(store.Once(ctx, c.name, func(context.Context, *holdfast.Grant) ([]byte, error) {
		runs++
		return bytes.Repeat([]byte("x"), c.size), nil
	}, options...))
	return runs
}

func (c call) update(ctx context.Context, tx *sql.Tx) error {
	_, err := tx.ExecContext(ctx, c.sql)
	return err
}

func (c call) key() (runs int64) {
	c.checkResult(holdfast.TransactResult(ctx, nil, db, nil, func(ctx context.Context, tx *sql.Tx) ([]byte, error) {
		runs++
		return bytes.Repeat([]byte("x"), c.size), c.update(ctx, tx)
	}, holdfast.Key(c.name)))
	return runs
}

func (c call) statements() (total int64) {
	connection := must(pool.Conn(ctx))
	defer connection.Close()
	for _, statement := range strings.Split(c.sql, ";") {
		var selected int64
		if strings.HasPrefix(statement, "SELECT") {
			check(connection.QueryRowContext(ctx, statement).Scan(&selected))
		} else {
			must(connection.ExecContext(ctx, statement))
		}
		total += selected
	}
	return total
}

func open(storeURL string, database *url.URL) {
	store = must(holdfast.Open(ctx, storeURL))
	closers = []func() error{store.Close}
	if strings.HasPrefix(storeURL, "redis:") {
		client := redis.NewClient(must(redis.ParseURL(storeURL)))
		peer, closers = redsync.New(goredis.NewPool(client)), append(closers, client.Close)
	}
	switch database.Scheme {
	case "postgresql":
		pool = must(sql.Open("pgx", database.String()))
		db, adapt = holdfast.FromSQL(pool, holdfast.PostgresDialect), holdfast.Postgres
	case "mysql":
		pool = must(sql.Open("mysql", fmt.Sprintf("%s@tcp(%s)%s", database.User, database.Host, database.Path)))
		db, adapt = holdfast.FromSQL(pool, holdfast.MySQLDialect), holdfast.MySQL
	default:
		return
	}
	closers = append(closers, pool.Close)
}

func awaitRelease() int64 {
	fmt.Println("ok", time.Now().UnixNano())
	input.Scan()
	return time.Now().UnixNano()
}

func run(c call, callers int, length time.Duration) {
	var calls, yields atomic.Int64
	var group sync.WaitGroup
	began := time.Now()
	group.Add(callers)
	for i := 0; i < callers; i++ {
		go func(own call) {
			defer group.Done()
			for more := true; more; more = time.Since(began) < length {
				if strings.HasSuffix(c.name, "+") {
					own.name = c.name + strconv.FormatInt(serial.Add(1), 10)
				}
				yields.Add(own.perform())
				calls.Add(1)
			}
		}(c)
	}
	group.Wait()
	fmt.Println("ok", calls.Load(), yields.Load(), time.Since(began).Nanoseconds())
}

func main() {
	for input.Scan() {
		switch words := strings.SplitN(input.Text(), " ", 7); words[0] {
		case "open":
			open(words[1], must(url.Parse(words[2])))
			fmt.Println("ok")
		case "close":
			for _, closer := range closers {
				check(closer())
			}
			fmt.Println("ok")
		case "hold":
			fmt.Println("ok", call{operation: words[1], name: words[2], work: awaitRelease}.perform())
		default:
			c := call{words[1], words[2], words[6], must(strconv.Atoi(words[3])), func() int64 { return 1 }}
			run(c, must(strconv.Atoi(words[4])), must(time.ParseDuration(words[5]+"ms")))
		}
	}
}
