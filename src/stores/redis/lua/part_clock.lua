-- SPDX-License-Identifier: MIT
-- Sets `now`, the server's time in microseconds. It is text, because formatting a number costs as much as a command.
-- Numbers of equal length can be compared as text.
local time = redis.call('TIME')
local now = time[1] .. (#time[2] == 6 and time[2] or string.sub('00000' .. time[2], -6))
