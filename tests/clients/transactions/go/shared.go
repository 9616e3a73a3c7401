// SPDX-License-Identifier: MIT

//go:build !release

package main

import "holdfast"

func sharedOption(name string) holdfast.Option { return holdfast.Shared(name) }
