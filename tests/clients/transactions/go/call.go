// SPDX-License-Identifier: MIT

package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"holdfast"
)

var errApplication = errors.New("the application has failed")

// A call is one line of the judge.
type call struct {
	names       []string
	key         *string
	result      string
	retries     *int
	wait        []holdfast.Option // for the lock and for the mark
	lockOptions []holdfast.Option
	markOptions []holdfast.Option
	peeks       []string
	isInside    bool
	hasSpare    bool
	steps       []string
	late        []string
}

func parseCall(words []string) (call, error) {
	var c call
	for _, word := range words {
		if err := c.add(word); err != nil {
			return c, err
		}
	}
	return c, nil
}

func (c *call) add(word string) error {
	name, value, _ := strings.Cut(word, "=")
	switch name {
	case "name":
		c.names = append(c.names, value)
	case "key":
		c.key = &value
	case "result":
		c.result = value
	case "request":
		c.markOptions = append(c.markOptions, holdfast.Request([]byte(value)))
	case "keep":
		c.markOptions = append(c.markOptions, holdfast.Keep(milliseconds(value)))
	case "every":
		c.markOptions = append(c.markOptions, holdfast.Every(value))
	case "wait":
		c.wait = append(c.wait, holdfast.Wait(milliseconds(value)))
	case "lease":
		c.lockOptions = append(c.lockOptions, holdfast.Lease(milliseconds(value)))
	case "retries":
		retries := must(strconv.Atoi(value))
		c.retries = &retries
	case "peek":
		c.peeks = append(c.peeks, value)
	case "inside":
		c.isInside = true
	case "spare":
		c.hasSpare = true
	case "late":
		c.late = append(c.late, value)
	case "lock", "read", "write", "sql", "try", "outside", "second", "pause", "nested", "fail":
		c.steps = append(c.steps, word)
	default:
		return fmt.Errorf("unknown word %q", word)
	}
	return nil
}

func milliseconds(digits string) time.Duration { return must(time.ParseDuration(digits + "ms")) }

// work runs the steps of a call in tx. For the step "nested" it calls nested.
func (w worker[T]) work(ctx context.Context, tx T, c call, nested func() error) (string, error) {
	fmt.Println("began")
	if err := w.takeSteps(ctx, tx, c, nested); err != nil {
		return "", err
	}
	return c.result, nil
}

func (w worker[T]) takeSteps(ctx context.Context, tx T, c call, nested func() error) error {
	accounts := map[string]account{}
	for i, step := range c.steps {
		var err error
		switch name, value, _ := strings.Cut(step, "="); name {
		case "lock":
			c.steps = c.steps[i+1:]
			return w.lock(ctx, tx, c, strings.Split(value, ","), func() error { return w.takeSteps(ctx, tx, c, nested) })
		case "read":
			accounts[value], err = w.library.read(ctx, tx, value)
		case "write":
			err = w.library.write(ctx, tx, account{value, accounts[value].Balance + 1})
		case "sql":
			err = w.library.exec(ctx, tx, value)
		case "try":
			_ = w.library.exec(ctx, tx, value)
		case "outside":
			err = w.library.execOutside(ctx, value)
		case "second":
			err = w.second().execOutside(ctx, value)
		case "pause":
			fmt.Println("paused")
			input.Scan()
		case "nested":
			err = nested()
		case "fail":
			err = errApplication
		}
		if err != nil {
			return err
		}
	}
	return nil
}
