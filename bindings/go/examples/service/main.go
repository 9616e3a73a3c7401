// SPDX-License-Identifier: MIT

// This service can run on any number of machines. One of them leads, and sends the invoices once a day. It ends cleanly
// at SIGTERM, also as the first process of a container.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"holdfast"
)

func main() {
	if err := serve(); err != nil {
		log.Fatal(err)
	}
}

func serve() error {
	signalled, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	store, err := holdfast.Open(signalled, "")
	if err != nil {
		return err
	}

	led := make(chan error, 1)
	go func() {
		led <- lead(signalled, store)
		stop() // if the leader fails, the service ends
	}()
	<-signalled.Done()

	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	if err := store.Shutdown(ctx); err != nil {
		return err
	}
	return <-led
}

func lead(ctx context.Context, store *holdfast.Store) error {
	return store.Lead(ctx, "billing", func(ctx context.Context, _ *holdfast.Grant) error {
		ticker := time.NewTicker(time.Minute)
		defer ticker.Stop()
		for {
			err := sendInvoices(ctx, store, []string{"a", "b"})
			if err != nil && ctx.Err() == nil && !errors.Is(err, holdfast.ErrClosed) {
				log.Print("the invoices have failed, and will be tried again: ", err)
			}
			select {
			case <-ticker.C:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	})
}

func sendInvoices(ctx context.Context, store *holdfast.Store, customers []string) error {
	_, err := store.Once(ctx, "invoices", func(ctx context.Context, grant *holdfast.Grant) ([]byte, error) {
		for _, customer := range customers {
			if ctx.Err() != nil {
				return nil, ctx.Err() // the day is not marked as done
			}
			fmt.Println("invoice of", grant.Period(), "for", customer)
		}
		return nil, nil
	}, holdfast.Every("0 3 * * *"), holdfast.Zone("UTC"))
	return err
}
