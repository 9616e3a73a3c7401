// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

const password = "swordfish"

// A redis is a private server behind a proxy, which can cut it off.
type redis struct {
	url string

	mu          sync.Mutex
	isDown      bool
	connections []net.Conn
}

// lastDatabase counts the databases that the tests have taken on the server of $HOLDFAST_TEST_REDIS.
var lastDatabase atomic.Int32

// startRedis starts a server. Where there is no redis-server, as on Windows, $HOLDFAST_TEST_REDIS can name an empty
// server with this file's password, as redis://:swordfish@host:port.
func startRedis(t *testing.T) *redis {
	if outside := os.Getenv("HOLDFAST_TEST_REDIS"); outside != "" {
		r := startProxy(t, "tcp", must(url.Parse(outside)).Host)
		r.url += fmt.Sprint("/", lastDatabase.Add(1))
		return r
	}
	skipOnWindows(t, "this test needs HOLDFAST_TEST_REDIS")
	if _, err := exec.LookPath("redis-server"); err != nil {
		t.Skip("this test needs redis-server")
	}
	folder := must(os.MkdirTemp("", "redis")) // t.TempDir is too long for a socket's path
	socket := filepath.Join(folder, "socket")
	server := exec.Command("redis-server", "--port", "0", "--unixsocket", socket, "--save", "", "--dir", folder,
		"--requirepass", password)
	expect(t, server.Start(), nil)
	t.Cleanup(func() {
		_ = server.Process.Kill()
		_ = server.Wait()
		os.RemoveAll(folder)
	})
	until(t, "Redis", func() bool { return errOf(os.Stat(socket)) == nil })
	return startProxy(t, "unix", socket)
}

func startProxy(t *testing.T, network, address string) *redis {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { listener.Close() })
	r := &redis{url: "redis://:" + password + "@" + listener.Addr().String()}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			r.forward(client, network, address)
		}
	}()
	return r
}

func (r *redis) forward(client net.Conn, network, address string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.isDown {
		client.Close()
		return
	}
	server, err := net.Dial(network, address)
	if err != nil {
		client.Close()
		return
	}
	r.connections = append(r.connections, client)
	relay := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		to.Close()
	}
	go relay(server, client)
	go relay(client, server)
}

func (r *redis) setDown(isDown bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.isDown = isDown
	if isDown {
		for _, connection := range r.connections {
			connection.Close()
		}
	}
}

func (r *redis) cutFor(d time.Duration) {
	r.setDown(true)
	time.AfterFunc(d, func() { r.setDown(false) })
}

func TestADeadlineTellsAnOutageFromABusyLock(t *testing.T) {
	t.Parallel()
	server := startRedis(t)
	s := openAt(t, server.url)
	must(s.Lock(ctx, "busy"))
	if err := errOf(s.Lock(within(t, 2*time.Second), "busy")); err != context.DeadlineExceeded {
		t.Fatalf("a busy lock gave %v", err)
	}
	server.setDown(true)
	err := errOf(s.Lock(within(t, 500*time.Millisecond), "free"))
	expect(t, err, ErrUnreachable)
	_, _, err = s.TryLock(ctx, "free")
	expect(t, err, ErrUnreachable)
}

func TestADeadlineNamesASilentStoreInOpen(t *testing.T) {
	t.Parallel()
	silent := must(net.Listen("tcp", "127.0.0.1:0"))
	defer silent.Close()
	err := errOf(Open(within(t, 500*time.Millisecond), "redis://"+silent.Addr().String()))
	expect(t, err, ErrUnreachable)
	expect(t, err, context.DeadlineExceeded)
}

func TestOnceWaitsOutAnOutageForItsMark(t *testing.T) {
	t.Parallel()
	server := startRedis(t)
	s := openAt(t, server.url+"?server-timeout=1s")
	must(s.Once(ctx, "job", func(context.Context, *Grant) ([]byte, error) {
		server.cutFor(3 * time.Second)
		return []byte("first"), nil
	}, Keep(time.Hour)))
	if got := string(must(s.Once(ctx, "job", returning("second"), Keep(time.Hour)))); got != "first" {
		t.Fatalf("got the result %q", got)
	}
}

func TestShutdownWaitsForAReleaseDuringAnOutage(t *testing.T) {
	t.Parallel()
	server := startRedis(t)
	s := openAt(t, server.url+"?server-timeout=1s")
	g := must(s.Lock(ctx, "a"))
	server.cutFor(3 * time.Second)
	expect(t, g.Unlock(), nil)
	expect(t, s.Shutdown(within(t, patience)), nil)
	must(openAt(t, server.url).Lock(ctx, "a", Wait(0)))
}

func TestShutdownEndsWithItsContextDuringAnOutage(t *testing.T) {
	t.Parallel()
	server := startRedis(t)
	s := openAt(t, server.url+"?server-timeout=1s")
	g := must(s.Lock(ctx, "a"))
	server.setDown(true)
	expect(t, g.Unlock(), nil)
	expect(t, s.Shutdown(within(t, 500*time.Millisecond)), context.DeadlineExceeded)
	server.setDown(false)
	expect(t, s.Shutdown(within(t, patience)), nil)
}

func TestAStandbyOutlastsAnOutageAndItsAgent(t *testing.T) {
	t.Parallel()
	server := startRedis(t)
	s := openAt(t, server.url+"?server-timeout=1s")
	server.cutFor(3 * time.Second)
	expect(t, s.agent.process.Kill(), nil)
	c := startCandidate(ctx, t, s)
	receive(t, c.terms)
	expect(t, s.Shutdown(within(t, patience)), nil)
	expect(t, c.wait(), nil)
}
