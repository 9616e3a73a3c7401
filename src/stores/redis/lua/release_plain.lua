-- SPDX-License-Identifier: MIT
-- Removes a claim from a plain mutex by compare-and-delete, whatever its state, and passes the lock on to the head of
-- the wake list.
--
-- KEYS     1 lock
--          2 wake list
--          3 last fence
--          4 terms of the waiters
--          5 notes of the holders
--          6 the claim's tombstone
-- ARGV     1 token, "holdfast:<uuid>:<claim>"
--          2 owner
--          3 deadline of an attempt that got no reply (server time, us), or '0'
--          4 time for which the lock is to be kept (ms), or '0'
--          5 '1' to only wake the next waiter, because an attempt of this client follows
--          KEYS[6] and ARGV[3] to ARGV[5] are left out if those arguments are '0'.
-- Writes   The tombstone, and the next holder's grant. A kept lock gets the new TTL, even if that is shorter.
-- Returns  1 if the claim was granted or waiting, otherwise 0.
local held = redis.pcall('GET', KEYS[1])
local found = held == ARGV[1] and 1 or 0
if found == 0 and type(held) == 'table' and not string.find(held.err, 'wrong kind') then
  return held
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
    extend_notes(KEYS[5], keep)
  end
  set_tombstone(KEYS[6], late_until, kept and keep + 1000 or 0)
end
if redis.call('EXISTS', KEYS[2]) == 0 then
  return found
end

--#include part_wake_list.lua
if kept or (found == 1 and ARGV[5] == '1') then
  wake_first(KEYS[2])
  return found
elseif found == 1 then
  --#include part_hand_over.lua
  pass_on(KEYS[1], KEYS[2], KEYS[3], KEYS[4], KEYS[5], true)
  return found
end
local was_head = redis.call('ZRANGE', KEYS[2], '0', '0')[1] == ARGV[2]
found = redis.call('ZREM', KEYS[2], ARGV[2])
redis.pcall('HDEL', KEYS[4], ARGV[2])
if was_head then
  wake_first(KEYS[2])
end
return found
