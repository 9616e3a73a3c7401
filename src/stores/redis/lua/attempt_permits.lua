-- SPDX-License-Identifier: MIT
-- Tries to acquire permits of a semaphore. The keys are those of Redisson's RPermitExpirableSemaphore.
--
-- KEYS     1 counter of free permits
--          2 held permits, scored by expiry time (ms)
--          3 last fence
--          4 the claim's tombstone
--          5 wake list
--          6 notes of the holders
--          7 fair queue, in case the name is a mutex
--          8 scores of the fair queue
-- ARGV     1 owner
--          2 lease (ms)
--          3 deadline of this request (server time, us)
--          4 wait mode. '0': do not wait. '1': join the wake list if refused. '2': like '1', but yield free permits to
--            another waiter.
--          5 TTL of the fence (ms), '' for the default, or '0' for Redisson's counter
--          6 the claim's note, or ''
--          7 number of permits
--          8 limit
--          9 Redisson's channel
--         10 the claim's id (16 bytes), which is also the id of its first permit
--         11 for a fair claim: how long its place lasts without a refresh (ms)
-- Writes   The fence, the permits and the counter. Keys that Holdfast creates get the fence's TTL, capped at a day, or
--          the lease if that is longer. A counter without a TTL (Redisson's trySetPermits) gets none, and fixes the
--          limit.
-- Returns  As attempt_mutex.lua. The subscription is 0 for a fair claim behind another one, and otherwise 1.
--#include part_deadline.lua
--#include part_common.lua
if redis.call('EXISTS', KEYS[4]) == 1 then
  return {4}
end
local DAY = 86400000
local keep = ARGV[5] == '0' and DAY or math.min(DAY, tonumber(ARGV[5]) or DAY)
local ms = math.floor(now / 1000)
local lease, weight, limit = tonumber(ARGV[2]), tonumber(ARGV[7]), tonumber(ARGV[8])
local first = string.sub(ARGV[10], 1, 12)

-- Read the counter. If the key holds anything else, report a conflict.
local value = redis.pcall('GET', KEYS[1])
if type(value) == 'table' then
  if not string.find(value.err, 'wrong kind') then
    return value
  end
  --#include part_occupant.lua
  local kind, detail = occupant(KEYS[1], KEYS[2], KEYS[6], ms)
  if kind then
    return {2, kind, detail}
  end
  value = false
end
local free = value and string.find(value, '^%-?%d+$') and #value < 16 and tonumber(value)
if value and not free then
  return {2, 'plain', string.sub(value, 1, 200)}
end

-- Reclaim expired permits.
--#include part_publish.lua
if value then
  local expired = redis.call('ZRANGEBYSCORE', KEYS[2], '-inf', string.format('%.0f', ms), 'LIMIT', '0', '1000')
  while #expired > 0 do
    redis.call('ZREM', KEYS[2], unpack(expired))
    for i = 1, #expired do
      redis.pcall('HDEL', KEYS[6], string.sub(expired[i], 1, 12))
    end
    free = redis.call('INCRBY', KEYS[1], #expired)
    if free > 0 then
      publish(ARGV[9], string.format('%.0f', free))
    end
    expired = redis.call('ZRANGEBYSCORE', KEYS[2], '-inf', string.format('%.0f', ms), 'LIMIT', '0', '1000')
  end
end
local held = redis.call('ZCARD', KEYS[2])
if not value and held > 0 then
  redis.call('ZREMRANGEBYSCORE', KEYS[2], '-inf', string.format('%.0f', ms))
  held = redis.call('ZCARD', KEYS[2])
end
if held == 0 and redis.call('EXISTS', KEYS[7]) == 1 then
  --#include part_queue.lua
  if head_of(KEYS[7], KEYS[8], ms, 5000, false) then
    return {2, 'mutex', ''}
  end
end

-- A permit's id is the claim's id with the permit's index added to the last four bytes.
local function permit(index)
  local a, b, c, d = string.byte(ARGV[10], 13, 16)
  local sum = (((a * 256 + b) * 256 + c) * 256 + d + index) % 4294967296
  return first .. string.char(math.floor(sum / 16777216), math.floor(sum / 65536) % 256, math.floor(sum / 256) % 256,
                              sum % 256)
end

local function set_expiry(expires_at)
  local i = 0
  while i < weight do
    local args = {}
    for index = i, math.min(i + 999, weight - 1) do
      args[#args + 1] = expires_at
      args[#args + 1] = permit(index)
    end
    local reply = redis.pcall('ZADD', KEYS[2], unpack(args))
    if type(reply) == 'table' then
      return reply
    end
    i = i + 1000
  end
end

-- The TTL for the semaphore's keys. It must still cover the permits of other claims.
local ttl = string.format('%.0f', math.max(keep, lease, redis.call('PTTL', KEYS[2])))

-- Extends the TTLs of the counter and the permits. A key without a TTL gets none. Each key is checked separately,
-- because Redisson's SET removes the TTL of the counter alone.
local function extend_ttls()
  for i = 1, 2 do
    local left = redis.call('PTTL', KEYS[i])
    if left >= 0 and left < tonumber(ttl) then
      redis.call('PEXPIRE', KEYS[i], ttl)
    end
  end
  redis.pcall('PEXPIRE', KEYS[6], ttl)
end

local score = held > 0 and tonumber(redis.call('ZSCORE', KEYS[2], ARGV[10]))
local left = redis.call('PTTL', KEYS[1])
if score then
  extend_ttls()
  if score < ms + lease then
    score = ms + lease
    local failed = set_expiry(string.format('%.0f', score))
    if failed then
      return failed
    end
  end
  local record = redis.call('HGET', KEYS[6], first)
  --#include part_last_fence.lua
  --#include part_replica.lua
  return replica_error(KEYS[4]) or
      {1, score - ms, tonumber(record and string.match(record, '^%S+ (%d+)') or last_fence(KEYS[3], ARGV[5]))}
end

local set = false
if held == 0 and left ~= -1 then
  set, free = free ~= limit, limit
elseif not free then
  set, free = true, limit - held -- the counter was evicted, but the permits were not
elseif free + held ~= limit then
  return {2, 'semaphore', free + held}
end
--#include part_fair_order.lua
local order, member, fair = fair_order(KEYS[5], KEYS[8], true), ARGV[1] .. ':' .. ARGV[7], ARGV[11] ~= nil
local ahead, ahead_ms = fair_ahead(order, member)
if not ahead and not fair and free >= weight and ARGV[4] == '2' then
  for _, other in ipairs(redis.call('ZRANGEBYSCORE', KEYS[5], now, '+inf', 'LIMIT', 0, 2)) do
    if other ~= member then
      ahead, ahead_ms = string.match(other, '^(.*):%d+$'), 100 -- that waiter was notified, but may be dead
    end
  end
end
if free >= weight and not ahead then
  local fence_key, fence_keep = KEYS[3], ARGV[5]
  --#include part_fence.lua
  -- Call PEXPIRE before creating each key. If the server denies it, the script fails without leaving a permanent key.
  if held == 0 then
    redis.pcall('DEL', KEYS[6]) -- stale notes of permits that Redisson reclaimed
  end
  redis.call('PEXPIRE', KEYS[6], ttl)
  local record = ARGV[1] .. ' ' .. fence .. ' ' .. ARGV[6]
  if left == -1 then
    redis.call('HSET', KEYS[6], first, record)
  else
    redis.call('HSET', KEYS[6], first, record, 'limit', ARGV[8])
    redis.call('PEXPIRE', KEYS[2], ttl)
  end
  redis.call('PEXPIRE', KEYS[6], ttl)
  if set or not value then
    redis.call('SET', KEYS[1], string.format('%.0f', free), 'PX', ttl)
  elseif left >= 0 and left < math.max(keep / 2, lease) then
    redis.call('PEXPIRE', KEYS[1], ttl)
  end
  redis.call('DECRBY', KEYS[1], ARGV[7])
  local failed = set_expiry(string.format('%.0f', ms + lease))
  if failed then
    redis.call('INCRBY', KEYS[1], ARGV[7])
    return failed
  end
  if left ~= -1 or redis.call('PTTL', KEYS[2]) >= 0 then
    redis.call('PEXPIRE', KEYS[2], ttl)
  end
  redis.call('ZREM', KEYS[5], member)
  if fair then
    fair_leave(order, member, ARGV[9])
  end
  return fence
end

local next_expiry = redis.call('ZRANGE', KEYS[2], 0, 0, 'WITHSCORES')
local record = next_expiry[1] and redis.call('HGET', KEYS[6], string.sub(next_expiry[1], 1, 12)) or ''
local owner, fence, note = string.match(record, '^(%S+) (%d+) (.*)$')
local wait = next_expiry[2] and tonumber(next_expiry[2]) < 900000000000000 and next_expiry[2] - ms or -1
if ahead and free >= weight then
  owner, fence, note, wait = ahead, '', '', ahead_ms
end
local position, subscription = 0, fair and ahead and 0 or 1
if ARGV[4] ~= '0' then
  redis.call('ZREMRANGEBYSCORE', KEYS[5], '-inf', now)
  if fair then
    position = fair_join(order, member, ARGV[2], ARGV[11])
  else
    add_waiter(KEYS[5], ARGV[2], string.format('%.0f', now + lease * 1000), member)
  end
  subscription = with_poll_flag(subscription)
else
  --#include part_replica.lua
  local stale = replica_error(KEYS[4])
  if stale then
    return stale
  end
end
return {0, wait, owner or '', client_info(owner or ''), position, subscription, note or '', fence or ''}
