// SPDX-License-Identifier: MIT

//go:build released

package main

import (
	"context"
	"errors"
)

func (w worker[T]) lock(context.Context, T, call, []string, func() error) error {
	return errors.New("this release has no transaction lock")
}
