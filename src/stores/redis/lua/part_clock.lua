-- SPDX-License-Identifier: MIT
-- The server's time in microseconds: `now` as text, and `us` as a number. Formatting a number costs as much as a
-- command, so the text is built from the reply.
local time = redis.call('TIME')
local now = time[1] .. (#time[2] == 6 and time[2] or string.sub('00000' .. time[2], -6))
local us = now + 0
