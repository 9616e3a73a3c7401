// SPDX-License-Identifier: MIT

//go:build !windows

package holdfast

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestALateGrantGetsANewPromise(t *testing.T) {
	s := connectedScript(t)
	locked := s.beginLock(ctx)
	id := s.answer("mutex", grantedLate+`,"fence":"9007199254740993","stamps":["hs1-a"]`).ID
	s.answer("ping", pong(id, 9*time.Hour))
	grant := must(locked())
	expectAbout(t, grant.Left(), 9*time.Hour)
	if grant.Fence() != 1<<53+1 || len(grant.Stamps()) != 1 {
		t.Errorf("got the %v, and the stamps %q", grant, grant.Stamps())
	}
}

func TestALateGrantThatHasEndedReachesNoCaller(t *testing.T) {
	s := connectedScript(t)
	locked := s.beginLock(ctx, Wait(0))
	id := s.answer("mutex", grantedLate).ID
	s.answer("ping", pong(id+1, 9*time.Hour))
	if release := s.next("release"); release.Of != id {
		t.Errorf("got %+v", release)
	}
	expect(t, errOf(locked()), ErrLost)
	expectFigures(t, s.meter.snapshot(agentGauges{}), figures{"held": 0, "lost_total": 0, "released_total": 0})
}

func TestAWaitThatIsAskedAgainKeepsItsEndAndItsPeriod(t *testing.T) {
	s := connectedScript(t)
	done := inBackground(t, func() error { return errOf(s.Once(ctx, "a", returning(""), Wait(time.Hour), Every("day"))) })
	first := s.next("once")
	time.Sleep(20 * time.Millisecond)
	s.reply(first, answerLost)
	if again := s.answer("once", granted); *again.Wait > *first.Wait-20 || again.Age < 20 {
		t.Errorf("the wait of %v ms became %v ms, at the age of %d ms", *first.Wait, *again.Wait, again.Age)
	}
	if mark := s.answer("release", answerOK); valueOr(mark.Wait, 0) != millis(markPatience) {
		t.Errorf("got %+v", mark)
	}
	expect(t, done(), nil)
}

func TestAWaitOutlivesOnlyOneAgent(t *testing.T) {
	s := newScript(t)
	locked := s.beginLock(ctx)
	for range 2 {
		s.answer("hello", scriptedHello)
		s.answer("mutex", answerLost)
		s.next("mutex")
		s.die()
	}
	expect(t, errOf(locked()), ErrAgent)
}

func TestTheTimeToConnectIsPartOfALazyWait(t *testing.T) {
	s := newScript(t)
	s.beginLock(ctx, Wait(time.Hour))
	hello := s.next("hello")
	time.Sleep(20 * time.Millisecond)
	s.reply(hello, scriptedHello)
	if wait := *s.next("mutex").Wait; wait > millis(time.Hour)-20 {
		t.Errorf("the agent may wait for %v ms", wait)
	}
}

func TestAGrantThatCrossesItsWithdrawalIsNotHeld(t *testing.T) {
	s := connectedScript(t)
	waiting, cancel := context.WithCancel(ctx)
	locked := s.beginLock(waiting)
	wait := s.next("mutex")
	cancel()
	expect(t, errOf(locked()), context.Canceled)
	s.reply(wait, granted)
	s.answer("release", answerLost)
	receive(t, s.settled())
	expectFigures(t, s.meter.snapshot(agentGauges{}), figures{"lost_total": 0})
	if !s.agent.canExitSoon() {
		t.Error("the grant counts as held")
	}
}

func TestAShutdownWaitsForGrantsButNoRefusal(t *testing.T) {
	s := connectedScript(t)
	refused := s.beginLock(ctx)
	s.answer("mutex", `"status":"HF_BUSY"`)
	expect(t, errOf(refused()), ErrBusy)
	grant := s.newGrant()
	if s.agent.canExitSoon() {
		t.Error("the grant does not count as held")
	}
	unlocked := inBackground(t, grant.Unlock)
	s.answer("release", answerOK)
	expect(t, unlocked(), nil)
	receive(t, s.settled())
	if !s.agent.canExitSoon() || len(s.agent.grants) > 0 {
		t.Error("the grant still counts as held")
	}
}

func TestAShutdownReportsAnUnconfirmedRelease(t *testing.T) {
	s := connectedScript(t)
	inBackground(t, s.newGrant().Unlock)
	s.next("release")
	if err := s.Shutdown(within(t, 0)); !strings.Contains(fmt.Sprint(err), "has not confirmed") {
		t.Errorf("got %v", err)
	}
	expect(t, errOf(s.currentAgent()), ErrClosed)
}

func TestAShutdownEndsAnAgentThatHasNotConnected(t *testing.T) {
	s := newScript(t)
	locked := s.beginLock(ctx)
	s.next("hello")
	expect(t, s.Shutdown(within(t, 0)), nil)
	expect(t, errOf(locked()), ErrClosed)
	if !s.agent.hasEnded() {
		t.Error("the agent's input is still open")
	}
}

func TestTheAgentsExitTellsAnOutageFromADeath(t *testing.T) {
	for command, want := range map[string]error{"exit 0": nil, "exit 69": ErrUnreachable, "kill -9 $$": ErrAgent} {
		expect(t, (&agent{exitErr: exec.Command("sh", "-c", command).Run()}).explainExit(), want)
	}
}

func TestAnUnattendedGrantThatIsNotKeptIsReleased(t *testing.T) {
	s := connectedScript(t)
	locked := s.beginLock(ctx, Lease(time.Hour), Unattended())
	s.answer("mutex", granted)
	s.answer("keep", `"status":"HF_EUNREACHABLE"`)
	expect(t, errOf(locked()), ErrUnreachable)
	s.next("release")
	s.sync()
}

func TestAPingMayConfirmAnUnattendedGrantAfterAPause(t *testing.T) {
	s := connectedScript(t)
	locked := s.beginLock(ctx, Lease(time.Hour), Unattended())
	s.answer("mutex", granted)
	s.answer("keep", granted)
	grant := must(locked())
	if grant.pauses == nil {
		t.Fatal("the grant cannot notice a pause")
	}
	age(grant, 20*time.Hour)
	grant.pauses.checked = time.Now().Add(-20 * time.Hour)
	s.agent.tick()
	s.answer("ping", pong(grant.id, 9*time.Hour))
	s.sync()
	expectAbout(t, grant.Left(), 9*time.Hour)
}

func TestEachSignOfALossEndsTheGrant(t *testing.T) {
	signs := map[string]func(*script, *Grant){
		"a notice": func(s *script, g *Grant) {
			s.say(`{"lost":%d}`, g.id)
			s.sync()
		},
		"a tick":    func(s *script, g *Grant) { g.Context().Done(); age(g, 9*time.Hour); s.agent.tick() },
		"its end":   func(s *script, g *Grant) { age(g, 10*time.Hour); s.agent.tick() },
		"Left":      func(_ *script, g *Grant) { age(g, 9*time.Hour); g.Left() },
		"a refusal": func(s *script, g *Grant) { expect(s.t, s.extend(g, answerLost), ErrLost) },
		"a late extension": func(s *script, g *Grant) {
			expect(s.t, s.extend(g, `"status":"HF_OK","valid":1,"margin":36e5`), ErrLost)
		},
	}
	for name, give := range signs {
		t.Run(name, func(t *testing.T) {
			s := connectedScript(t)
			grant := s.newGrant()
			give(s, grant)
			expect(t, context.Cause(grant.Context()), ErrLost)
			expect(t, grant.Extend(ctx, time.Hour), ErrLost)
			expect(t, grant.Unlock(), ErrLost)
			s.answer("release", answerOK)
			receive(t, s.settled())
			expectFigures(t, s.meter.snapshot(agentGauges{}), figures{"held": 0, "lost_total": 1, "released_total": 1})
		})
	}
}

func TestALossThatOnlyTheReleaseFindsIsCounted(t *testing.T) {
	s := connectedScript(t)
	unlocked := inBackground(t, s.newGrant().Unlock)
	s.answer("release", answerLost)
	expect(t, unlocked(), ErrLost)
	expectFigures(t, s.meter.snapshot(agentGauges{}), figures{"held": 0, "lost_total": 1})
}

func TestALossOnTheWayToTheCallerIsCounted(t *testing.T) {
	s := connectedScript(t)
	replies := make(chan reply, 1)
	go func() { replies <- s.waitForGrant(ctx, s.agent, request{Op: "mutex"}) }()
	id := s.answer("mutex", granted).ID
	grant := receive(t, replies).grant
	s.say(`{"lost":%d}`, id)
	s.sync()
	grant.beginHold(time.Now(), &request{})
	expectFigures(t, s.meter.snapshot(agentGauges{}), figures{"held": 0, "lost_total": 1})
}

func TestWorkPastItsDeadlineGetsNoMark(t *testing.T) {
	s := connectedScript(t)
	slow := func(_ context.Context, g *Grant) ([]byte, error) {
		age(g, 10*time.Hour)
		return nil, nil
	}
	done := inBackground(t, func() error { return errOf(s.Once(ctx, "a", slow, Keep(time.Hour))) })
	s.answer("once", granted)
	if release := s.answer("release", answerOK); release.Result != nil {
		t.Error("the work was marked as done")
	}
	expect(t, done(), ErrLost)
}

func TestOnlyWorkThatHasLookedLosesItsLockInTheMargin(t *testing.T) {
	looks := map[string]func(context.Context, *Grant){
		"nothing": func(ctx context.Context, g *Grant) { g.Left(); ctx.Deadline(); ctx.Value(0) },
		"Done":    func(ctx context.Context, _ *Grant) { ctx.Done() },
		"Err":     func(_ context.Context, g *Grant) { _ = g.Context().Err() },
		"a child": func(ctx context.Context, _ *Grant) { _, cancel := context.WithCancel(ctx); cancel() },
		"Lost": func(ctx context.Context, g *Grant) {
			ctx, _ = workContext(ctx, nil, []*Grant{g})
			Lost(ctx)
		},
	}
	for name, look := range looks {
		t.Run(name, func(t *testing.T) {
			s := connectedScript(t)
			work := func(ctx context.Context, g *Grant) ([]byte, error) {
				look(ctx, g)
				age(g, 9*time.Hour+30*time.Minute)
				return nil, nil
			}
			done := inBackground(t, func() error { return errOf(s.Once(ctx, "a", work, Keep(time.Hour))) })
			s.answer("once", granted)
			isMarked := s.answer("release", answerOK).Result != nil
			if err := done(); isMarked != (name == "nothing") || errors.Is(err, ErrLost) == isMarked {
				t.Errorf("got %v, and a mark: %v", err, isMarked)
			}
		})
	}
}

func TestAContextThatOutlivesItsWorkCountsForNoStore(t *testing.T) {
	inherited, end := workContext(ctx, connectedScript(t).meter, nil)
	end()
	if meterIn(inherited) != processMeter {
		t.Error("a later call still counts for the store of that work")
	}
}

func (s *script) extend(g *Grant, answer string) error {
	extended := inBackground(s.t, func() error { return g.Extend(ctx, time.Hour) })
	s.answer("extend", answer)
	return extended()
}

func TestAFailedExtendLeavesTheDeadline(t *testing.T) {
	s := connectedScript(t)
	grant := s.newGrant()
	expect(t, inBackground(t, func() error { return grant.Extend(within(t, time.Second), 0) })(), ErrInvalid)
	expect(t, grant.Extend(within(t, 0), time.Hour), context.DeadlineExceeded)
	s.sync()
	expect(t, s.extend(grant, `"status":"HF_EUNREACHABLE"`), ErrUnreachable)
	expectAbout(t, grant.Left(), 10*time.Hour)
	grant.release(request{})
	expect(t, grant.Extend(ctx, time.Hour), ErrNotOwner)
}

func untilDue(a *agent) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	return time.Until(a.due)
}

func TestTicksPingAndComeSoonerNearADeadline(t *testing.T) {
	s := connectedScript(t)
	s.agent.tick()
	s.sync() // an idle client sends no ping
	expectAbout(t, untilDue(s.agent), time.Hour)
	locked := s.beginLock(ctx)
	s.answer("mutex", `"status":"HF_OK","valid":36e6,"margin":18e5`)
	grant := must(locked())
	expectAbout(t, untilDue(s.agent), 30*time.Minute)
	s.beginLock(ctx) // a wait beside the grant changes nothing
	s.next("mutex")
	for left, want := range map[time.Duration]time.Duration{70: 20 * time.Minute, 34: 225 * time.Second} {
		age(grant, 10*time.Hour-left*time.Minute)
		s.agent.tick()
		expectAbout(t, untilDue(s.agent), want)
		s.answer("ping", pong(grant.id, 10*time.Hour))
		s.sync()
		expectAbout(t, grant.Left(), 10*time.Hour)
	}
}

func TestOnlyAnAgentThatIsSilentForAWholeLeaseIsKilled(t *testing.T) {
	s := connectedScript(t)
	waiting := s.agent.ask(request{Op: "mutex"})
	s.next("mutex")
	for round := range 2 {
		var pings []request
		for tick := 0; tick <= 10; tick++ {
			s.agent.tick()
			if s.agent.hasEnded() {
				t.Fatalf("the agent was killed at tick %d of round %d", tick, round)
			}
			pings = append(pings, s.next("ping"))
		}
		for _, ping := range pings {
			s.reply(ping, answerOK)
		}
		s.sync()
	}
	for tick := 0; tick <= 11; tick++ {
		s.agent.tick()
	}
	if !s.agent.hasEnded() || !s.agent.hasHung {
		t.Fatal("the silent agent lives on")
	}
	expect(t, receive(t, waiting).err, ErrAgent)
}

func TestAnAgentThatReadsNothingBlocksNoCaller(t *testing.T) {
	s := connectedScript(t)
	expect(t, inBackground(t, func() error {
		s.agent.ask(request{Op: "large", Note: strings.Repeat("x", 1e6)})
		for range 3000 {
			s.agent.ask(request{Op: "small", Note: strings.Repeat("x", 400)})
		}
		return nil
	})(), nil)
	s.next("large")
}

func TestThePinIsNeededAndOutlastsItsAgent(t *testing.T) {
	s, pin := newScript(t), filepath.Join(t.TempDir(), "pin")
	hello := fmt.Sprintf(`"status":"HF_OK","features":["request_sha256"],"watchdog":200,"pin":%q`, pin)
	locked := s.beginLock(ctx)
	s.answer("hello", hello)
	expect(t, errOf(locked()), ErrRefused)

	expect(t, os.WriteFile(pin, nil, 0o600), nil)
	a := &agent{pin: must(openPin(pin)), watchdog: 50 * time.Millisecond, unsent: make(chan struct{})}
	ended := time.Now()
	a.end(ErrAgent)
	until(t, "the pin's end", func() bool { return errors.Is(errOf(a.pin.Stat()), os.ErrClosed) })
	if open := time.Since(ended); open < a.watchdog {
		t.Errorf("the pin was closed after %v", open)
	}
}

func TestAScrapeHasEachFigureOfTheAgent(t *testing.T) {
	s := connectedScript(t)
	const stats = `"status":"HF_OK","unanswered":1,"unconfirmed":3,"undelivered":2,"linger":3000,"renewed":%[1]d1,"attempts":%[1]d2,` +
		`"releases":%[1]d3,"renewals":%[1]d4,"errors":%[1]d5,"notifications":%[1]d6,"unrecorded":%[1]d7`
	for tens := 1; tens <= 2; tens++ {
		scrape := s.agent.askForStats()
		s.answer("stats", fmt.Sprintf(stats, tens))
		s.sync()
		if !closesInTime(within(t, patience), scrape) {
			t.Fatal("the scrape goes on")
		}
	}
	var gauges agentGauges
	gauges.include(s.agent, make(chan struct{}))
	gauges.include(s.agent, make(chan struct{}))
	expectFigures(t, s.meter.snapshot(gauges), figures{
		"unanswered_acquires": 2, "unconfirmed_acquires": 6, "undelivered_releases": 4, "linger_seconds": 3, "agents_down": 0,
		"renewed_total": 21, "requests_total attempt": 22, "requests_total release": 23, "requests_total renew": 24,
		"request_errors_total": 25, "notifications_total": 26, "unrecorded_total": 27,
	})
}

func TestAScrapeOfTheProcessWaitsForASilentAgent(t *testing.T) {
	s := openAt(t, "memory:") // not parallel, since the other tests' agents would count too
	a := s.agent
	a.stdout.mu.Lock()
	defer a.stdout.mu.Unlock()
	began := time.Now()
	if down := valueIn(Metrics(), "agents_down"); down < 1 || time.Since(began) < statsPatience {
		t.Errorf("after %v, %v agents are down", time.Since(began), down)
	}
}

func TestAnAgentInAContainerGetsTheStoreOfTheProgramsEnvironment(t *testing.T) {
	t.Setenv("HOLDFAST_AGENT", "env HOLDFAST_STORE=unknown: "+agentCommand()[0])
	t.Setenv("HOLDFAST_STORE", "memory:")
	openAt(t, "")
}

func TestAStandbyPausesAfterAFailure(t *testing.T) {
	s := connectedScript(t)
	led := inBackground(t, func() error { return s.Lead(ctx, "a", func(context.Context, *Grant) error { return nil }) })
	first := s.next("mutex")
	failed := time.Now()
	s.reply(first, `"status":"HF_EREFUSED"`)
	s.answer("mutex", granted)
	if pause := time.Since(failed); pause < standbyPause {
		t.Errorf("it asks again after %v", pause)
	}
	s.answer("release", answerOK)
	expect(t, led(), nil)
}
