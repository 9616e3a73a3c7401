// SPDX-License-Identifier: MIT

package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast"
)

func TestInvoicesWaitForAnotherRun(t *testing.T) {
	ctx := context.Background()
	store, err := holdfast.Open(ctx, "memory:")
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	if _, err := store.Lock(ctx, "invoices"); err != nil { // this stands for another machine
		t.Fatal(err)
	}

	brief, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	if err := sendInvoices(brief, store, nil); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("got %v", err)
	}
}

func TestInvoicesAreSentOnceInAPeriod(t *testing.T) {
	ctx := context.Background()
	store, err := holdfast.Open(ctx, "memory:")
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	output, err := os.Create(filepath.Join(t.TempDir(), "output"))
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	defer func(original *os.File) { os.Stdout = original }(os.Stdout)
	os.Stdout = output

	for call := 0; call < 3; call++ {
		if err := sendInvoices(ctx, store, []string{"a"}); err != nil {
			t.Fatal(err)
		}
	}
	sent, err := os.ReadFile(output.Name())
	first, rest, found := strings.Cut(string(sent), "\n") // each line names its period
	if err != nil || !found || strings.Contains(rest, first) {
		t.Fatalf("got %q, %v", sent, err)
	}
}
