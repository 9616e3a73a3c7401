// SPDX-License-Identifier: MIT

package export

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"holdfast"
)

func TestExportStopsAtALoss(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("holdfast break needs Linux")
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	url := "sqlite://" + filepath.Join(t.TempDir(), "locks.db")
	store, err := holdfast.Open(ctx, url, holdfast.Watchdog(3*time.Second))
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	command := os.Getenv("HOLDFAST_AGENT")
	if command == "" {
		command = "holdfast"
	}

	err = export(ctx, store, []string{"a", "b"}, func(ctx context.Context, file string) error {
		if file != "a" {
			t.Fatal("the export has gone on after its loss")
		}
		if err := exec.Command(command, "break", "--yes", "--store", url, "export").Run(); err != nil {
			t.Fatal(err)
		}
		<-ctx.Done()
		return ctx.Err()
	})
	if !errors.Is(err, holdfast.ErrLost) {
		t.Fatalf("got %v", err)
	}
}
