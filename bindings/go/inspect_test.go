// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
)

func TestHolders(t *testing.T) {
	s, expect := open(t)
	if claims := claimsOn(s, "a"); claims != [2]int{} {
		t.Fatalf("a free name has the holders and waiters %v", claims)
	}
	g := must(s.Lock(ctx, "a", Note("the import")))
	holders, _, err := s.Holders(ctx, "a")
	expect(err, nil)
	h := holders[0]
	if h.Mode != "exclusive" || h.Note != "the import" || h.Fence != g.Fence() || h.Left <= 0 ||
		time.Since(h.Since).Abs() > patience {
		t.Fatalf("got %+v", h)
	}
	_, _, err = s.Holders(ctx, "\xff")
	expect(err, ErrInvalid)
}

func TestInfoAndRequireShared(t *testing.T) {
	t.Parallel()
	expectLocal := func(t *testing.T, url string) {
		if info := must(openAt(t, url).Info()); info != (Info{URL: url}) {
			t.Errorf("%s has %+v", url, info)
		}
		expect(t, errOf(Open(ctx, url, RequireShared())), ErrUnsupported)
	}
	expectLocal(t, "memory:")
	t.Run("SQLite", func(t *testing.T) { expectLocal(t, newFile(t)) })
	if info := must(openAt(t, startRedis(t).url, RequireShared()).Info()); !info.Shared {
		t.Errorf("Redis has %+v", info)
	}
}

func TestNoVerbPrintsAPassword(t *testing.T) {
	url := startRedis(t).url
	t.Setenv("HOLDFAST_STORE", url)
	s := openAt(t, "")
	g := must(s.Lock(ctx, "a"))
	values := []any{s, g, must(s.Info()), g.Context(), errOf(s.Lock(ctx, "a", Wait(0))),
		errOf(Open(ctx, strings.Replace(url, password, password+"2", 1))), errOf(Open(ctx, url+"?unknown=1")),
		reflect.ValueOf(s).Elem(), reflect.ValueOf(g).Elem()} // the last two print like copies, without a method
	expect(t, g.Unlock(), nil)
	expect(t, s.Shutdown(within(t, patience)), nil)
	s.agent.mu.Lock() // fmt reads the fields without it
	defer s.agent.mu.Unlock()
	s.agent.timer.Stop() // a last tick would read the pipe without it
	for _, value := range values {
		for verb := range strings.FieldsSeq("%v %+v %#v %s %q %d %x %X %t %e %c %U %p") {
			// In an unexported field, a value's own methods do not apply.
			text := fmt.Sprintf(verb+verb, value, struct{ field any }{value})
			for _, secret := range []string{password, fmt.Sprintf("%x", password), fmt.Sprintf("%X", password)} {
				if strings.Contains(text, secret) {
					t.Errorf("%s of %T has the password: %s", verb, value, text)
				}
			}
		}
	}
}

func TestAnOldAgentIsRefusedForGood(t *testing.T) {
	skipOnWindows(t, "Windows has no sh")
	script := filepath.Join(t.TempDir(), "agent")
	command := "#!/bin/sh\n'" + strings.Join(agentCommand(), "' '") + `' | sed -u 's/"request_sha256"/"other"/'`
	expect(t, os.WriteFile(script, []byte(command), 0o700), nil)
	down := startProxy(t, "tcp", "")
	down.setDown(true)
	t.Setenv("HOLDFAST_AGENT", script)
	for _, url := range []string{"memory:", down.url} {
		lazy := openAt(t, url, Lazy())
		lead := lazy.Lead(within(t, patience), "a", func(context.Context, *Grant) error { return nil })
		for _, err := range []error{errOf(Open(ctx, url)), errOf(lazy.Lock(ctx, "a", Wait(patience))), lead} {
			expect(t, err, ErrAgent)
			if text := err.Error(); !strings.Contains(text, script) || !strings.Contains(text, "client's release") {
				t.Errorf("got %v", err)
			}
		}
	}
}
