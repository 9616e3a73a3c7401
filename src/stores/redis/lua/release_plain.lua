-- SPDX-License-Identifier: MIT
-- Removes a claim from a plain mutex by compare-and-delete, whatever its state, and wakes the head of the wake list.
--
-- KEYS     1 lock
--          2 wake list
--          3 the claim's tombstone
-- ARGV     1 token, "holdfast:<uuid>:<claim>"
--          2 owner
--          3 deadline of an attempt that got no reply (server time, us), or '0'
--          4 time for which the lock is to be kept (ms), or '0'
-- Writes   The tombstone. A kept lock gets the new TTL, even if that is shorter.
-- Returns  1 if the claim was granted or waiting, otherwise 0.
local held = redis.pcall('GET', KEYS[1])
if type(held) == 'table' then
  if not string.find(held.err, 'wrong kind') then
    return held
  end
  held = false -- the key now has another type
end
local found = held == ARGV[1] and 1 or 0
local kept = found == 1 and ARGV[4] ~= '0'
if found == 1 and not kept then
  redis.call('DEL', KEYS[1])
end
if kept or ARGV[3] ~= '0' then
  --#include part_tombstone.lua
  if kept then
    redis.call('PEXPIRE', KEYS[1], ARGV[4])
  end
  set_tombstone(KEYS[3], ARGV[3], kept and ARGV[4] + 1000 or 0)
end
local first = redis.call('ZRANGE', KEYS[2], 0, 0)[1]
if not first then
  return found
end
if found == 0 then
  found = redis.call('ZREM', KEYS[2], ARGV[2])
  if first ~= ARGV[2] then
    return found
  end
end
--#include part_wake_list.lua
wake_first(KEYS[2])
return found
