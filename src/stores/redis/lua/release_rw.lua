-- SPDX-License-Identifier: MIT
-- Removes a reader or writer, whatever its state, or atomically downgrades a writer to a reader. On Redisson's channel,
-- the script publishes '1' if a writer released, stopped waiting or downgraded, and '0' if the last reader released.
--
-- KEYS     1 lock
--          2 wake list
--          3 this reader's lease key
--          4 the claim's tombstone
--          5 last fence
--          6 for a fair claim: scores of the fair queue
-- ARGV     1 owner
--          2 Redisson's channel
--          3 '1' if the claim waits as a writer
--          4 deadline of an attempt that got no reply (server time, us), or '0'
--          5 time for which the grant is to be kept (ms), or '0'
--          6 '1' to downgrade
--          7 lease after the downgrade (ms), used only if the lock has no TTL
-- Writes   The tombstone, and the reader's lease key on a downgrade. A kept grant gets the new TTL, even if that is
--          shorter. The lock's TTL drops to the longest remaining reader lease, because Redisson's writers wait for it.
-- Returns  1 if the claim was granted or waiting, otherwise 0.
--#include part_publish.lua
local levels = redis.pcall('HMGET', KEYS[1], ARGV[1], ARGV[1] .. ':write', 'mode')
if levels.err then
  if not string.find(levels.err, 'wrong kind') then
    return levels
  end
  levels = {} -- the key now has another type
end
-- The client may not know whether an earlier downgrade ran, so the stored mode takes precedence over ARGV[3].
local writer = levels[2] and true or not levels[1] and ARGV[3] == '1'
local field = writer and ARGV[1] .. ':write' or ARGV[1]
local held = (levels[1] or levels[2]) and 1 or 0
if ARGV[6] == '1' then
  if not levels[2] then
    --#include part_replica.lua
    return replica_error(KEYS[4]) or held == 1 and redis.call('EXISTS', KEYS[3]) or 0
  end
  local left = redis.call('PTTL', KEYS[1])
  redis.call('HDEL', KEYS[1], '') -- no-op: Redis skips its OOM check once a script has written
  if left < 0 then -- another client removed the TTL
    left = ARGV[7]
    redis.call('PEXPIRE', KEYS[1], left)
  end
  redis.call('SET', KEYS[3], redis.call('GET', KEYS[5]) or '0', 'PX', math.max(tonumber(left), 1))
  redis.call('HSET', KEYS[1], 'mode', 'read', ARGV[1], '1')
  redis.call('HDEL', KEYS[1], field)
  publish(ARGV[2], '1')
  return 1
end

-- The usual release of the only owner.
if held == 1 and levels[3] and ARGV[4] == '0' and ARGV[5] == '0' and redis.call('HLEN', KEYS[1]) == 2 then
  redis.call('DEL', KEYS[1])
  publish(ARGV[2], writer and '1' or '0')
  return writer and 1 or redis.call('DEL', KEYS[3])
end

-- Makes the lock expire with its last reader. `base` and `all` are as in prune_readers().
local function shorten_ttl(lock, base, all)
  local longest = -1
  for i = 1, #all, 2 do
    for level = 1, all[i] ~= 'mode' and math.min(tonumber(all[i + 1]) or 1, 1000) or 0 do
      local left = redis.call('PTTL', base .. all[i] .. ':rwlock_timeout:' .. level)
      if left == -1 then
        return
      end
      longest = math.max(longest, left)
    end
  end
  if longest > 0 and longest < redis.call('PTTL', lock) then
    redis.call('PEXPIRE', lock, longest)
  end
end

local found, kept = held, held == 1 and ARGV[5] ~= '0'
if not writer and held == 1 then
  found = redis.call('EXISTS', KEYS[3]) -- a reader without its lease key has expired
  kept = kept and found == 1
end
if kept then
  local lock_ttl = redis.call('PTTL', KEYS[1])
  if writer or redis.call('HLEN', KEYS[1]) == 2 or (lock_ttl >= 0 and lock_ttl < tonumber(ARGV[5])) then
    redis.call('PEXPIRE', KEYS[1], ARGV[5])
  end
  if not writer then
    redis.call('PEXPIRE', KEYS[3], ARGV[5])
  end
elseif held == 1 then
  redis.call('HDEL', KEYS[1], field)
  if not writer then
    redis.call('DEL', KEYS[3])
  end
end
if held == 1 and not kept then
  -- Delete the lock if no live owner remains.
  local left = redis.call('HLEN', KEYS[1])
  if left == 1 and redis.call('HEXISTS', KEYS[1], 'mode') == 1 then
    redis.call('DEL', KEYS[1])
    left = 0
  elseif left > 1 and left <= 65 then
    --#include part_occupant.lua
    local all, base = redis.call('HGETALL', KEYS[1]), string.sub(KEYS[3], 1, -(#ARGV[1] + 18))
    if redis.call('HGET', KEYS[1], 'mode') == 'read' then
      if prune_readers(KEYS[1], base, all) then
        left = 0
      else
        shorten_ttl(KEYS[1], base, all)
      end
    end
  end
  if writer or left == 0 then
    publish(ARGV[2], writer and '1' or '0')
  end
elseif kept then
  publish(ARGV[2], '1')
end
if kept or ARGV[4] ~= '0' then
  --#include part_tombstone.lua
  set_tombstone(KEYS[4], ARGV[4], kept and ARGV[5] + 1000 or 0)
end
if held == 0 and redis.call('ZREM', KEYS[2], field) == 1 then
  found = 1
  if writer then
    publish(ARGV[2], '1') -- readers may have waited behind this writer
  end
end
if held == 0 and KEYS[6] then
  --#include part_clock.lua
  --#include part_fair_order.lua
  fair_leave(fair_order(KEYS[2], KEYS[6], false), field, ARGV[2])
end
return found
