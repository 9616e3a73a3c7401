// SPDX-License-Identifier: MIT

// These examples are inside the package, so they leave out the prefix "holdfast.". If they imported the package by one
// path, "go mod tidy" would fail for the programs that import it by the other; see README.md.

package holdfast

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"
)

func Example() {
	ctx := context.Background()
	store, err := Open(ctx, "memory:") // in production: the URL of a server
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()

	err = store.WithLock(ctx, "order:1001", func(context.Context, *Grant) error {
		fmt.Println("one at a time")
		return nil
	}, Wait(3*time.Second))
	if err != nil {
		log.Fatal(err)
	}
	// Output: one at a time
}

func ExampleStore_TryLock() {
	ctx := context.Background()
	store, err := Open(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()

	for _, caller := range []string{"first", "second"} {
		grant, ok, err := store.TryLock(ctx, "report")
		if err != nil {
			log.Fatal(err)
		}
		if !ok {
			fmt.Println("the", caller, "caller skips the report")
			continue
		}
		defer grant.Unlock()
		fmt.Println("the", caller, "caller writes the report")
	}
	// Output:
	// the first caller writes the report
	// the second caller skips the report
}

// This work takes longer than MaxHold allows, so it loses its lock.
func ExampleStore_WithLock_lostLock() {
	ctx := context.Background()
	store, err := Open(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()

	err = store.WithLock(ctx, "export", func(ctx context.Context, _ *Grant) error {
		select {
		case <-time.After(time.Hour):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}, MaxHold(time.Second))
	fmt.Println("lost:", errors.Is(err, ErrLost))
	// Output: lost: true
}

// Every machine may run this job as often as it likes. It succeeds once a day.
func ExampleStore_Once_dailyJob() {
	ctx := context.Background()
	store, err := Open(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()

	for range 2 {
		result, err := store.Once(ctx, "invoices", func(_ context.Context, grant *Grant) ([]byte, error) {
			fmt.Println("sending the invoices of", grant.Period())
			return []byte("12 were sent"), nil
		}, Every("day"), Zone("UTC"), Period("2026-03-29"), Keep(366*24*time.Hour)) // without Period, it is today
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(string(result))
	}
	// Output:
	// sending the invoices of 2026-03-29
	// 12 were sent
	// 12 were sent
}

func ExampleStore_Lead() {
	ctx, stop := context.WithCancel(context.Background()) // in a service: signal.NotifyContext
	defer stop()
	store, err := Open(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()

	err = store.Lead(ctx, "scheduler", func(ctx context.Context, _ *Grant) error {
		fmt.Println("leading")
		stop() // as a signal would
		<-ctx.Done()
		return ctx.Err()
	})
	fmt.Println("ended with", err)
	// Output:
	// leading
	// ended with <nil>
}

// The job is running when the shutdown begins. It finishes, and is marked as done, before Shutdown returns.
func ExampleStore_Shutdown() {
	ctx := context.Background()
	store, err := Open(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	begun := make(chan struct{})
	go func() {
		_, err := store.Once(ctx, "import", func(context.Context, *Grant) ([]byte, error) {
			close(begun)
			time.Sleep(100 * time.Millisecond)
			fmt.Println("the job has finished")
			return nil, nil
		}, Keep(time.Hour))
		if err != nil {
			log.Fatal(err)
		}
	}()
	<-begun

	limited, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	if err := store.Shutdown(limited); err != nil {
		log.Fatal(err)
	}
	fmt.Println("the program may exit")
	// Output:
	// the job has finished
	// the program may exit
}

func ExampleGrant_Extend() {
	ctx := context.Background()
	store, err := Open(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()

	err = store.WithLock(ctx, "import", func(ctx context.Context, grant *Grant) error {
		for batch := 1; batch <= 2; batch++ {
			// If one batch hangs for a minute, another machine can take over.
			if err := grant.Extend(ctx, time.Minute); err != nil {
				return err
			}
			fmt.Println("importing batch", batch)
		}
		return nil
	}, Lease(time.Minute))
	if err != nil {
		log.Fatal(err)
	}
	// Output:
	// importing batch 1
	// importing batch 2
}

func ExampleStore_Holders() {
	ctx := context.Background()
	store, err := Open(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()
	grant, err := store.Lock(ctx, "import", Note("the prices of March"))
	if err != nil {
		log.Fatal(err)
	}
	defer grant.Unlock()

	holders, waiters, err := store.Holders(ctx, "import")
	if err != nil {
		log.Fatal(err)
	}
	for _, holder := range holders {
		fmt.Printf("held for %q; %d waiting\n", holder.Note, waiters)
	}
	// Output: held for "the prices of March"; 0 waiting
}
