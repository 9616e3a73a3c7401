// SPDX-License-Identifier: MIT

package holdfast

import (
	"database/sql"
	"errors"
	"strings"
	"testing"
	"time"
)

func TestPlansWithOptionsThatDoNotApply(t *testing.T) {
	s, _ := open(t)
	names := []string{"a"}
	for name, err := range map[string]error{
		"nothing to guard":         errOf(newPlan(s, nil, nil)),
		"names without a store":    errOf(newPlan(nil, names, nil)),
		"Every without a store":    errOf(newPlan(nil, nil, []Option{Key("k"), Every("day")})),
		"Every without a key":      errOf(newPlan(s, names, []Option{Every("day")})),
		"Request without a key":    errOf(newPlan(s, names, []Option{Request(nil)})),
		"Keep without a key":       errOf(newPlan(s, names, []Option{Keep(time.Hour)})),
		"Zone without Every":       errOf(newPlan(s, nil, []Option{Key("k"), Zone("UTC")})),
		"Lease without a lock":     errOf(newPlan(s, nil, []Option{Key("k"), Lease(time.Hour)})),
		"Keep of zero":             errOf(newPlan(s, nil, []Option{Key("k"), Keep(0)})),
		"an empty key":             errOf(newPlan(s, names, []Option{Key("")})),
		"a long key":               errOf(newPlan(s, nil, []Option{Key(strings.Repeat("k", keyMax+1))})),
		"negative retries":         errOf(newPlan(s, names, []Option{Retries(-1)})),
		"another call's option":    errOf(newPlan(s, names, []Option{Weight(1)})),
		"an option of LockIn":      errOf(newPlan(s, names, []Option{TakeOverThrough(new(sql.DB))})),
		"a Database without Exec":  InstallGuards(ctx, Database[int]{Dialect: MySQLDialect}),
		"Key in another call":      errOf(s.Lock(ctx, "a", Key("k"))),
		"Retries in another call":  errOf(s.Lock(ctx, "a", Retries(0))),
		"Key as OnceIn's option":   errOf(OnceIn(ctx, Tx{}, "k", nil, Key("k"))),
		"a Database without Begin": Transact(ctx, s, Database[int]{Dialect: MySQLDialect}, names, nil),
	} {
		if !errors.Is(err, ErrInvalid) {
			t.Errorf("%s: got %v, want ErrInvalid", name, err)
		}
	}
}
