-- SPDX-License-Identifier: MIT
-- Removes a claim from a mutex or fair mutex. The claim may be granted, waiting or unknown. For a grant, the script
-- publishes '0' on Redisson's channel. It wakes the head of the fair queue, or else the head of the wake list.
--
-- KEYS     1 lock
--          2 wake list
--          3 fair queue
--          4 scores of the fair queue
--          5 notes of the holders
--          6 the claim's tombstone
-- ARGV     1 owner
--          2 Redisson's channel
--          3 how long a fair entry lives without a refresh (ms)
--          4 deadline of an attempt that got no reply (server time, us), or '0'
--          5 time for which the lock is to be kept (ms), or '0'
--          KEYS[5], KEYS[6], ARGV[4] and ARGV[5] are left out if those arguments are '0'. Outside a cluster, ARGV[3] is
--          then left out too if it is 5 s.
-- Writes   The tombstone. A kept lock gets the new TTL, even if that is shorter.
-- Returns  1 if the claim was granted or waiting, otherwise 0.
local KEYS, ARGV, redis = KEYS, ARGV, redis
local late_until, keep = ARGV[4] or '0', ARGV[5] or '0'
local kept = keep ~= '0' and redis.pcall('HEXISTS', KEYS[1], ARGV[1]) == 1
local found = kept and 1 or redis.pcall('HDEL', KEYS[1], ARGV[1])
if found ~= 1 and type(found) == 'table' then
  if not string.find(found.err, 'wrong kind') then
    return found
  end
  found = 0 -- the key now has another type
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
if found == 1 and ARGV[3] then
  --#include part_publish.lua
  publish(ARGV[2], '0')
elseif found == 1 then
  redis.pcall('PUBLISH', ARGV[2], '0')
end
if redis.call('EXISTS', KEYS[2], KEYS[3]) == 0 then
  return found
end

--#include part_wake_list.lua
if found == 1 and redis.call('EXISTS', KEYS[1], KEYS[3]) == 0 then
  wake_first(KEYS[2])
  return found
end
--#include part_common.lua
--#include part_publish.lua
--#include part_queue.lua
--#include part_wake_queue.lua
local wait = tonumber(ARGV[3] or 5000)
local time = redis.call('TIME')
local ms = time[1] * 1000 + math.floor(time[2] / 1000)
local was_head = false
if found == 0 then
  was_head = redis.call('ZRANGE', KEYS[2], '0', '0')[1] == ARGV[1]
  found = redis.call('ZREM', KEYS[2], ARGV[1])
  if redis.call('ZREM', KEYS[4], ARGV[1]) == 1 then
    was_head = was_head or redis.call('LINDEX', KEYS[3], 0) == ARGV[1]
    redis.call('LREM', KEYS[3], 1, ARGV[1])
    found = 1
  end
  if not was_head then
    return found
  end
end
if not wake_queue(ARGV[2], KEYS[3], KEYS[4], ms, wait) then
  wake_first(KEYS[2])
end
return found
