-- SPDX-License-Identifier: MIT
-- Refreshes the places of one client's fair readers, writers or semaphore claims (see part_fair_order.lua).
--
-- No message announces the death of a waiter. So the script wakes the client's first waiter, unless another waiter
-- heads the queue and will outlast the next refresh. It also wakes those that have lost their places.
--
-- KEYS     1 arrivals
--          2 expiries
-- ARGV     1 how long a place lasts without a refresh (ms)
--          2 and following: the client's members
-- Writes   The expiry of each member that has one.
-- Returns  The number of places found.
-- luacheck: read globals now notify
--#include part_clock.lua
--#include part_wake_list.lua
local wait_us = ARGV[1] * 1000
local expiry = string.format('%.0f', now + wait_us)
redis.call('ZREM', KEYS[2], '') -- no-op: Redis skips its OOM check once a script has written

local found, first, first_arrival = 0, nil, math.huge
for i = 2, #ARGV do
  local arrival = tonumber(redis.call('ZSCORE', KEYS[1], ARGV[i]))
  if arrival and redis.call('ZADD', KEYS[2], 'XX', 'CH', expiry, ARGV[i]) == 1 then
    found = found + 1
    if arrival < first_arrival then
      first, first_arrival = ARGV[i], arrival
    end
  else
    notify(ARGV[i])
  end
end
if first then
  local head = redis.call('ZRANGE', KEYS[1], '0', '0')[1]
  if head == first or (redis.call('ZSCORE', KEYS[2], head) or 0) - now < wait_us / 2 then
    notify(first)
  end
end
return found
