// SPDX-License-Identifier: MIT

package holdfast

import (
	"context"
	"strconv"
)

const largeStatement = 128 << 10

// checkPacket refuses a statement of this size that carries a result, if it exceeds MySQL's limit. The server would
// answer it by closing the connection. Only a large statement costs a query.
func checkPacket(ctx context.Context, server sender, size int) error {
	if size < largeStatement {
		return nil
	}
	answer, err := server.Query(ctx, "SELECT CONCAT(@@max_allowed_packet) AS v")
	if limit, _ := strconv.Atoi(answer); limit > 0 && size >= limit {
		return fail("HF_EINVALID", "the result needs a statement of %d bytes, but max_allowed_packet is %d; "+
			"return a smaller result, or raise that setting of the server", size, limit)
	}
	return translate(err)
}
