// SPDX-License-Identifier: MIT

package holdfast

import "context"

// A watchedContext notes that the work has looked for the loss of its grant. A derived context that can be cancelled
// counts too, because it calls Done.
type watchedContext struct {
	context.Context
	grant *Grant
}

func (c watchedContext) Done() <-chan struct{} {
	c.grant.watched.Store(true)
	return c.Context.Done()
}

func (c watchedContext) Err() error {
	c.grant.watched.Store(true)
	return c.Context.Err()
}
