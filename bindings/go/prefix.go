// SPDX-License-Identifier: MIT

package holdfast

import (
	"fmt"
	"math/bits"
	"slices"
	"strings"
	"sync/atomic"
	"time"
	"unicode"
	"unicode/utf8"
)

// docs/reference/metrics.md has the rules for prefixes, which all languages share.
const (
	separators    = "/:"
	prefixMax     = 64
	otherLabel    = "(other)"
	earlyPrefixes = 20 // these get a series at first sight
	mostPrefixes  = 40 // the rest of these get theirs after a slowWait
	slowWait      = time.Second
	otherSlot     = mostPrefixes
	prefixSlots   = otherSlot + 1
)

// prefixOf takes a name that has passed checkNames.
func prefixOf(name string) string {
	leading := len(name) - len(strings.TrimLeft(name, separators))
	if at := strings.IndexAny(name[leading:], separators); at >= 0 {
		name = name[:leading+at]
	}
	if at := strings.Index(name, reserved); at > 0 {
		name = name[:at]
	}
	if len(name) <= prefixMax {
		return name
	}
	end := prefixMax
	for !utf8.RuneStart(name[end]) {
		end--
	}
	return name[:end]
}

func labelOf(prefix string) string {
	if prefix == otherLabel {
		return `\x28other)`
	}
	isPrintable := !strings.ContainsFunc(prefix, unicode.IsControl)
	var label []byte
	for _, b := range []byte(prefix) {
		if b == '\\' || (!isPrintable && (b < ' ' || b > '~')) {
			label = fmt.Appendf(label, `\x%02x`, b)
		} else {
			label = append(label, b)
		}
	}
	return string(label)
}

// admittedPrefixes has the prefixes with a series of their own, by their slots. A list never changes once it is here.
var admittedPrefixes atomic.Pointer[[]string]

// slotOf admits a new prefix if fewer than limit are admitted.
func slotOf(prefix string, limit int) int {
	for {
		current := admittedPrefixes.Load()
		admitted := valueOr(current, nil)
		if slot := slices.Index(admitted, prefix); slot >= 0 {
			return slot
		}
		if len(admitted) >= limit {
			return otherSlot
		}
		admittedPrefixes.CompareAndSwap(current, new(append(slices.Clip(admitted), strings.Clone(prefix))))
	}
}

// A slotSet has a bit for each slot.
type slotSet uint64

func slotsOf(names []string, limit int) (slots slotSet) {
	for _, name := range names {
		slots |= 1 << slotOf(prefixOf(name), limit)
	}
	return slots
}

func (m *meter) addToSlots(row figure, slots slotSet, amount int64) {
	for ; slots != 0; slots &= slots - 1 {
		m.add(row+figure(bits.TrailingZeros64(uint64(slots))), amount)
	}
}

// A prefixWait is a wait that is counted under the prefixes of its names.
type prefixWait struct {
	meter *meter
	names []string
	slots slotSet
	began time.Time
}

func (m *meter) beginWait(names []string) prefixWait {
	w := prefixWait{m, names, slotsOf(names, earlyPrefixes), time.Now()}
	m.addToSlots(prefixWaiting, w.slots, 1)
	return w
}

// end returns how long the wait has lasted. A failed wait admits no prefix, since an outage makes all of them slow.
func (w prefixWait) end(outcome figure) time.Duration {
	waited, slots := time.Since(w.began), w.slots
	if waited >= slowWait && (outcome == acquiresGranted || outcome == acquiresBusy) {
		slots = slotsOf(w.names, mostPrefixes)
	}
	w.meter.addToSlots(prefixWaits, slots, 1)
	w.meter.addToSlots(prefixWaitTime, slots, waited.Microseconds())
	w.meter.addToSlots(prefixWaiting, w.slots, -1)
	return waited
}

// usedSlots returns the slots under which this meter has counted, and their labels.
func (m *meter) usedSlots() (used []series) {
	for i, prefix := range valueOr(admittedPrefixes.Load(), nil) {
		// A wait that ends counts as finished before it stops waiting, so this order cannot miss it.
		if slot := figure(i); m.read(prefixWaiting+slot) > 0 || m.read(prefixWaits+slot) > 0 {
			used = append(used, series{labelOf(prefix), slot})
		}
	}
	return append(used, series{otherLabel, otherSlot})
}
