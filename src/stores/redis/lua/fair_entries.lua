-- SPDX-License-Identifier: MIT
-- Refreshes one client's entries in a fair queue. If the lock is free, also wakes the first live waiter. This is needed
-- because a foreign holder notifies only the head, which may be dead.
--
-- KEYS     1 fair queue
--          2 scores of the fair queue
--          3 lock
-- ARGV     1 how long an entry lives without a refresh (ms)
--          2 '+' in a cluster, otherwise ''
--          3 and following: the client's owners
-- Writes   Each owner's score, as part_queue_scores.lua computes it. A score is lowered only if no foreign waiter is
--          ahead. An entry that looks expired after Redisson's subtractions is revived if it is still in the queue.
-- Returns  The number of entries found.
--#include part_common.lua
--#include part_queue.lua
--#include part_queue_scores.lua
--#include part_publish.lua
--#include part_wake_list.lua
--#include part_wake_queue.lua
local time = redis.call('TIME')
local ms = time[1] * 1000 + math.floor(time[2] / 1000)
local wait = tonumber(ARGV[1])
for i = 1, 2 do
  local ttl = redis.call('PTTL', KEYS[i])
  if ttl >= 0 and ttl < 43200000 then
    redis.call('PEXPIRE', KEYS[i], 86400000)
  end
end
redis.call('ZREM', KEYS[2], '') -- no-op: Redis skips its OOM check once a script has written

local mine, found, must_walk = {}, 0, shows_foreign_waiter(KEYS[2], ms, wait)
for i = 3, #ARGV do
  local score = tonumber(redis.call('ZSCORE', KEYS[2], ARGV[i]))
  mine[ARGV[i]] = score
  must_walk = must_walk or score and not is_base_score(score, ms, wait)
end

local expiry = expiry_start(ms, wait)
local function refresh(owner)
  local old = mine[owner]
  if not old then
    return
  end
  found = found + 1
  local new = expiry.score + old % 1
  if new > old or (not expiry.foreign_ahead and new < old) then
    redis.call('ZADD', KEYS[2], 'XX', string.format('%.1f', new), owner)
  end
end

if must_walk then
  for _, owner in ipairs(redis.call('LRANGE', KEYS[1], 0, -1)) do
    refresh(owner)
    expiry_add(expiry, owner, not is_holdfast(owner) and tonumber(redis.call('ZSCORE', KEYS[2], owner)))
  end
else
  for i = 3, #ARGV do
    refresh(ARGV[i])
  end
end
if redis.call('EXISTS', KEYS[3]) == 0 then
  wake_queue(ARGV[2] .. 'redisson_lock__channel' .. string.sub(KEYS[1], #'redisson_lock_queue' + 1), KEYS[1], KEYS[2],
             ms, wait)
end
return found
