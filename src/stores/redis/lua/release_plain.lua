-- SPDX-License-Identifier: MIT
-- Removes a claim from a plain mutex by compare-and-delete, whatever its state, and wakes the head of the wake list.
--
-- KEYS     1 lock
--          2 wake list
--          3 notes of the holders
--          4 the claim's tombstone
-- ARGV     1 token, "holdfast:<uuid>:<claim>"
--          2 owner
--          3 deadline of an attempt that got no reply (server time, us), or '0'
--          4 time for which the lock is to be kept (ms), or '0'
--          KEYS[3], KEYS[4], ARGV[3] and ARGV[4] are left out if those arguments are '0'.
-- Writes   The tombstone. A kept lock gets the new TTL, even if that is shorter.
-- Returns  1 if the claim was granted or waiting, otherwise 0.
local held = redis.pcall('GET', KEYS[1])
local found = held == ARGV[1] and 1 or 0
if found == 0 and type(held) == 'table' and not string.find(held.err, 'wrong kind') then
  return held
end
if found == 0 then
  --#include part_replica.lua
  local stale = replica_error(KEYS[2])
  if stale then
    return stale
  end
end
local late_until, keep = ARGV[3] or '0', ARGV[4] or '0'
local kept = found == 1 and keep ~= '0'
if found == 1 and not kept then
  redis.call('DEL', KEYS[1])
end
if kept or late_until ~= '0' then
  --#include part_tombstone.lua
  if kept then
    --#include part_extend_notes.lua
    redis.call('PEXPIRE', KEYS[1], keep)
    extend_notes(KEYS[3], keep)
  end
  set_tombstone(KEYS[4], late_until, kept and keep + 1000 or 0)
end
if redis.call('EXISTS', KEYS[2]) == 0 then
  return found
end

--#include part_wake_list.lua
if found == 1 then
  wake_first(KEYS[2])
  return found
end
local was_head = redis.call('ZRANGE', KEYS[2], '0', '0')[1] == ARGV[2]
found = redis.call('ZREM', KEYS[2], ARGV[2])
if was_head then
  wake_first(KEYS[2])
end
return found
