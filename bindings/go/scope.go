// SPDX-License-Identifier: MIT

package holdfast

import (
	"crypto/rand"
	"encoding/hex"
	"strings"
)

// A scope is the part of a transaction between the routine that opens it and the routine that closes it.
type scope struct {
	nonce string // ties the close and the answers to this opening
	key   string // empty if there is none
}

func newScope(key string) scope {
	var nonce [16]byte
	rand.Read(nonce[:]) // it never fails
	return scope{nonce: hex.EncodeToString(nonce[:]), key: key}
}

// prefix begins each answer that is meant for this scope.
func (s scope) prefix() string { return "hf1:" + s.nonce + ":" }

func (s scope) hexKey() string { return hexOrNone([]byte(s.key)) }

// readOpening interprets the answer to an opening. Unless the outcome wasDone, the work and the close must follow.
func (s scope) readOpening(answer string) (outcome, error) {
	state, isOurs := strings.CutPrefix(answer, s.prefix())
	if !isOurs {
		return outcome{}, errUnknownAnswer(answer)
	}
	switch state {
	case "run":
		return outcome{}, nil
	case "mismatch":
		return outcome{}, errMismatch(s.key)
	case "bare":
		return outcome{stored: emptyResult(), wasDone: true}, nil
	case "unfinished":
		return outcome{}, fail("HF_ETRANSACTION", "the work of %s has committed halfway; "+
			"check its effects, and then delete its row in holdfast_done", quote(s.key))
	}
	digits, isDone := strings.CutPrefix(state, "done:")
	stored, err := hex.DecodeString(digits)
	if !isDone || err != nil {
		return outcome{}, errUnknownAnswer(state)
	}
	return outcome{stored: stored, wasDone: true}, nil
}

func hexOrNone(argument []byte) string { return orNone(hex.EncodeToString(argument)) }

func orNone(argument string) string {
	if argument == "" {
		return "-"
	}
	return argument
}

func errMismatch(key string) error {
	return fail("HF_MISMATCH", "%s was done for another request; use a new key", quote(key))
}

func errUnknownAnswer(answer string) error {
	return fail("HF_ETRANSACTION", "the database gave the unknown answer %.100q; check that the guards' schema is "+
		"unchanged, and that no proxy or setting of the connection changes text", answer)
}
