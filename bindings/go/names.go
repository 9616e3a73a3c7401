// SPDX-License-Identifier: MIT

package holdfast

import (
	"fmt"
	"strings"
)

const (
	nameMax  = 1024
	namesMax = 1000 // of a store's lock
	keyMax   = 2048
	reserved = "#holdfast-" // is in the names that Holdfast derives
)

// checkStoreNames is checkNames for one request to the agent.
func checkStoreNames(names []string) error {
	if len(names) > namesMax {
		return fail("HF_EINVALID", "a lock has at most %d names, but this one has %d", namesMax, len(names))
	}
	return checkNames(names)
}

// checkNames also refuses bytes that encoding/json would replace, since two names could then become one.
func checkNames(names []string) error {
	for _, name := range names {
		if name == "" || len(name) > nameMax || !isText(name) {
			return fail("HF_EINVALID", "%s is no name; pass 1 to %d bytes of UTF-8 without NUL", quote(name), nameMax)
		}
	}
	return nil
}

func checkKey(key string) error {
	if len(key) == 0 || len(key) > keyMax {
		return fail("HF_EINVALID", "a key must have 1 to %d bytes, but this one has %d", keyMax, len(key))
	}
	return checkUnreserved(key)
}

// checkUnreserved is for what goes to the database. The agent checks the names of a store's locks.
func checkUnreserved(names ...string) error {
	for _, name := range names {
		if strings.Contains(name, reserved) {
			return fail("HF_EINVALID", "%s contains %q, which is reserved for Holdfast's own names; choose another",
				quote(name), reserved)
		}
	}
	return nil
}

// quote shows only the beginning of a long name or key.
func quote(text string) string {
	const most = 100
	if len(text) > most {
		return fmt.Sprintf("%q... (%d bytes)", text[:most], len(text))
	}
	return fmt.Sprintf("%q", text)
}

func listNames(names []string) string {
	const most = 8
	var quoted []string
	for _, name := range names[:min(len(names), most)] {
		quoted = append(quoted, quote(name))
	}
	if len(names) > most {
		return fmt.Sprintf("%v and %d more", quoted, len(names)-most)
	}
	return fmt.Sprint(quoted)
}
