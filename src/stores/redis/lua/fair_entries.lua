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
-- Writes   Each owner's score, as part_queue.lua computes it. A score is lowered only if no foreign waiter is ahead. An
--          entry that looks expired after Redisson's subtractions is revived if it is still in the queue.
-- Returns  The number of entries found.
--#include part_common.lua
--#include part_queue.lua
--#include part_publish.lua
--#include part_wake_list.lua
--#include part_wake_queue.lua
local time = redis.call('TIME')
local ms = time[1] * 1000 + math.floor(time[2] / 1000)
local wait, mine, score = tonumber(ARGV[1]), {}, {}
for i = 1, 2 do
  local ttl = redis.call('PTTL', KEYS[i])
  if ttl >= 0 and ttl < 43200000 then
    redis.call('PEXPIRE', KEYS[i], 86400000)
  end
end
redis.call('ZREM', KEYS[2], '') -- no-op: Redis skips its OOM check once a script has written
for i = 3, #ARGV do
  mine[ARGV[i]] = true
end
local scored = redis.call('ZRANGE', KEYS[2], 0, -1, 'WITHSCORES')
for i = 1, #scored, 2 do
  score[scored[i]] = tonumber(scored[i + 1])
end
local expiry, found = expiry_start(ms, wait), 0
for _, owner in ipairs(redis.call('LRANGE', KEYS[1], 0, -1)) do
  local own = score[owner]
  if own and mine[owner] then
    found = found + 1
    local new_score = expiry.score + own % 1
    if new_score > own or (not expiry.foreign_ahead and new_score < own) then
      redis.call('ZADD', KEYS[2], 'XX', string.format('%.1f', new_score), owner)
    end
  end
  expiry_add(expiry, owner, own)
end
if redis.call('EXISTS', KEYS[3]) == 0 then
  wake_queue(ARGV[2] .. 'redisson_lock__channel' .. string.sub(KEYS[1], #'redisson_lock_queue' + 1), KEYS[1], KEYS[2],
             ms, wait)
end
return found
