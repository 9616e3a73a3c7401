// SPDX-License-Identifier: MIT

package holdfast

import (
	"testing"
	"time"
)

func TestOnlyAGapOfTwoMarginsIsAPause(t *testing.T) {
	ago := func(minutes time.Duration) time.Time { return time.Now().Add(-minutes * time.Minute) }
	for _, c := range []struct {
		checked, resumed time.Duration
		want             bool
	}{{110, 999, false}, {130, 999, true}, {0, 20, true}, {0, 40, false}} {
		p := pauseDetector{ago(c.checked), ago(c.resumed)}
		if p.hasJustResumed(time.Hour) != c.want || time.Since(p.checked) > patience {
			t.Errorf("%+v gives %+v", c, p)
		}
	}
}

func TestALimitExplainsOnlyALossNearIt(t *testing.T) {
	for until, want := range map[time.Duration]bool{0: true, 2 * time.Hour: true, 3 * time.Hour: false} {
		if newDeadline(now(), reply{Until: millis(until), Margin: millis(time.Hour)}).isNearLimit() != want {
			t.Errorf("a limit in %v does not give %v", until, want)
		}
	}
}
