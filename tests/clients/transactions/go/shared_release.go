// SPDX-License-Identifier: MIT

//go:build release

package main

import "holdfast"

func sharedOption(string) holdfast.Option { panic("this release has no shared names") }
