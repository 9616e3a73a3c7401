// SPDX-License-Identifier: MIT

package holdfast

import (
	"reflect"
	"slices"
	"time"
)

const (
	leastKeep     = 100 * time.Millisecond
	storeKeepMax  = 366 * 24 * time.Hour
	foreverMillis = 1e14 // over 3,000 years, and the most that the schema takes
)

// A plan has the checked arguments of Transact. Each attempt works on its own copy. Times are in milliseconds.
type plan struct {
	store   *Store
	mutex   request  // it has no names if there are none to lock
	once    *request // for the store's lock of a periodic job, or nil
	key     string   // empty if there is none
	digest  string   // of the request; empty if there is none
	keep    float64
	limit   *waitLimit // all attempts share it
	retries int
	asJSON  bool
	grants  []*Grant // those that the attempt holds

	lockedAt time.Time // when the attempt got the last of them
}

func newPlan(store *Store, names []string, options []Option) (plan, error) {
	given := newRequest("", names, options)
	if err := checkPlan(store, given); err != nil {
		return plan{}, err
	}
	p := plan{
		store:   store,
		mutex:   mutexOptions(given),
		key:     valueOr(given.Key, ""),
		digest:  given.Digest,
		keep:    foreverMillis,
		limit:   newWaitLimit(given.Wait),
		retries: valueOr(given.Retries, 0),
		asJSON:  given.AsJSON,
	}
	p.mutex.Op, p.mutex.Names = "mutex", slices.Clone(names)
	if given.hasKeep || given.Every != nil {
		p.keep = given.Keep
	}
	if given.Every != nil {
		once := given
		once.Op, once.Names, once.Key, once.Retries, once.AsJSON = "once", []string{p.key}, nil, nil, false
		once.Keep = min(once.Keep, millis(storeKeepMax))
		p.once = &once
		// The job's lock is the mutex of its name, so a second request for that name would wait for the first.
		p.mutex.Names = slices.DeleteFunc(p.mutex.Names, func(name string) bool { return name == p.key })
	}
	return p, nil
}

// keepInPeriod returns how long the database keeps the mark of this period, which may be longer than a store can.
func (p plan) keepInPeriod(period reply) float64 {
	if p.keep > millis(storeKeepMax) {
		return max(p.keep, period.Keep)
	}
	return period.Keep
}

// mutexOptions returns only those options of r that a mutex has.
func mutexOptions(r request) request {
	return request{
		Wait: r.Wait, Fair: r.Fair, Note: r.Note,
		Lease: r.Lease, Unattended: r.Unattended, MaxHold: r.MaxHold, MinHold: r.MinHold,
	}
}

func checkPlan(store *Store, r request) error {
	takesLock := len(r.Names) > 0 || r.Every != nil
	hasLockOptions := !reflect.DeepEqual(mutexOptions(r), request{Wait: r.Wait})
	switch {
	case len(r.Names) == 0 && r.Key == nil:
		return fail("HF_EINVALID", "Transact needs names to lock, a Key, or both")
	case r.Tries != 0 || r.Weight != nil || r.Interruptible || r.Watchdog != 0 || r.RequireShared:
		return fail("HF_EINVALID", "Tries, Weight, Interruptible, Watchdog and RequireShared do not apply to Transact")
	case r.TakeOverThrough != nil:
		return fail("HF_EINVALID", "TakeOverThrough applies only to LockIn")
	case r.Key == nil && (r.Digest != "" || r.hasKeep || r.Every != nil || r.AsJSON):
		return fail("HF_EINVALID", "Request, Keep, Every and AsJSON need a Key")
	case r.Every == nil && (r.Zone != "" || r.Offset != 0 || r.Period != nil):
		return fail("HF_EINVALID", "Zone, Offset and Period need Every")
	case takesLock && store == nil:
		return fail("HF_EINVALID", "names and Every need a store, but it is nil")
	case hasLockOptions && !takesLock:
		return fail("HF_EINVALID", "Fair, Lease, Unattended, MaxHold, MinHold and Note need names or Every")
	case r.hasKeep && r.Keep < millis(leastKeep):
		return fail("HF_EINVALID", "Keep must be at least %v", leastKeep)
	case r.Retries != nil && *r.Retries < 0:
		return fail("HF_EINVALID", "Retries must not be negative")
	}
	if r.Key != nil {
		if err := checkKey(*r.Key); err != nil {
			return err
		}
	}
	return checkStoreNames(r.Names)
}

// names returns the names of all grants.
func (p plan) names() (names []string) {
	for _, grant := range p.grants {
		names = append(names, grant.names...)
	}
	return names
}

// stamps returns the stamps of all grants, sorted, so that two transactions lock their rows in the same order.
func (p plan) stamps() []string {
	var stamps []string
	for _, grant := range p.grants {
		stamps = append(stamps, grant.stamps...)
	}
	slices.Sort(stamps)
	return slices.Compact(stamps)
}

func valueOr[T any](optional *T, fallback T) T {
	if optional == nil {
		return fallback
	}
	return *optional
}
