// SPDX-License-Identifier: MIT

package holdfast

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
)

// An errorVector is one entry of tests/clients/vectors/errors.json, whose member "about" explains the fields.
type errorVector struct {
	Name, Dialect, SQLState, Message, Code, Next, Advice string
	Number                                               uint16
	WrongAdvice                                          string `json:"wrong_advice"`
}

// This module imports no driver, so these two types have the shapes of their errors.
type (
	vectorMySQLError errorVector
	vectorPgError    struct{ state, message string }
)

func (e *vectorMySQLError) Error() string {
	return fmt.Sprintf("Error %d (%s): %s", e.Number, e.SQLState, e.Message)
}

func (e *vectorPgError) Error() string    { return e.message }
func (e *vectorPgError) SQLState() string { return e.state }

func (v errorVector) driverError() error {
	if v.Dialect == "mysql" {
		return (*vectorMySQLError)(&v)
	}
	return &vectorPgError{v.SQLState, v.Message}
}

func (v errorVector) check(t *testing.T) {
	cause := v.driverError()
	err, own := translate(cause), &Error{}
	errors.As(err, &own)
	if own.Code != v.Code || !errors.Is(err, cause) {
		t.Errorf("the code is %q: %v", own.Code, err)
	}
	text := strings.ToLower(err.Error())
	if !strings.Contains(text, v.Advice) || v.WrongAdvice != "" && strings.Contains(text, v.WrongAdvice) {
		t.Errorf("the advice is wrong: %v", err)
	}
	for step, follows := range map[string]bool{
		"end silent":     asksToEndSilent(err),
		"note take-over": isLostConnection(err),
	} {
		if follows != (v.Next == step) {
			t.Errorf("%s: %t", step, follows)
		}
	}
}

func TestErrorVectors(t *testing.T) {
	var file struct{ Errors []errorVector }
	err := json.Unmarshal(readFromCheckout(t, "tests/clients/vectors/errors.json"), &file)
	if err != nil || len(file.Errors) == 0 {
		t.Fatal("cannot read the vectors:", err)
	}
	for _, v := range file.Errors {
		t.Run(fmt.Sprint(v.Dialect, ": ", v.Name), v.check)
	}
}
