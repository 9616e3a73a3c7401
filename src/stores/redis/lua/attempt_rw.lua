-- SPDX-License-Identifier: MIT
-- Tries to acquire a read or write lock. The keys are those of Redisson's RReadWriteLock.
--
-- KEYS     1 lock
--          2 last fence
--          3 the claim's tombstone
--          4 wake list
--          5 this reader's lease key
--          6 held permits, in case the name is a semaphore
--          7 notes of the holders
--          8 fair queue, in case the name is a mutex
--          9 scores of the fair queue
-- ARGV     1 owner
--          2 lease (ms)
--          3 deadline of this request (server time, us)
--          4 wait mode. '0': do not wait. '1': join the wake list if refused. '2': like '1', but yield a free lock to
--            an earlier waiter.
--          5 TTL of the fence (ms), '' for the default, or '0' for Redisson's counter
--          6 the claim's note, or ''
--          7 '1' for a writer
--          8 for a fair claim: how long its place lasts without a refresh (ms)
--          9 for a fair claim: Redisson's channel
-- Writes   The fence, a reader's lease key (whose value is its fence), and the lock, whose TTL is never shortened. A
--          repeated attempt renews its own grant.
-- Returns  As attempt_mutex.lua. The subscription is 0 for a fair claim behind another one, and otherwise 1.
--#include part_deadline.lua
local writer = ARGV[7] == '1'
local field = writer and ARGV[1] .. ':write' or ARGV[1]

-- `ttl` is the lock's PTTL, which is -2 if the key does not exist.
local function grant(ttl)
  local fence_key, fence_keep = KEYS[2], ARGV[5]
  --#include part_fence.lua
  if not writer then
    redis.call('SET', KEYS[5], fence, 'PX', ARGV[2])
  end
  if ttl == -2 then
    redis.call('PEXPIRE', KEYS[1], ARGV[2])
    redis.call('HSET', KEYS[1], 'mode', writer and 'write' or 'read', field, '1')
    redis.call('PEXPIRE', KEYS[1], ARGV[2])
  else
    if ttl >= 0 and ttl < tonumber(ARGV[2]) then
      redis.call('PEXPIRE', KEYS[1], ARGV[2])
    end
    redis.call('HSET', KEYS[1], field, '1')
  end
  if ARGV[6] ~= '' then
    --#include part_note.lua
    set_note(KEYS[1], KEYS[7], ARGV[1], ARGV[6], ARGV[2] + 60000)
  end
  return fence
end

if redis.call('EXISTS', KEYS[1], KEYS[3], KEYS[4], KEYS[8]) == 0 then
  return grant(-2)
end
if redis.call('EXISTS', KEYS[3]) == 1 then
  return {4}
end
--#include part_common.lua
--#include part_occupant.lua
--#include part_queue.lua

-- Renews the claim's existing grant. `own` is the key that carries its lease: the lock, or a reader's lease key.
local function renew_grant(own)
  local left = math.max(extend_ttl(own, ARGV[2]), tonumber(ARGV[2]))
  local shared = redis.call('PTTL', KEYS[1])
  if shared >= 0 and shared < left then
    redis.call('PEXPIRE', KEYS[1], string.format('%.0f', left)) -- a Redisson watchdog may have shortened it
  end
  --#include part_replicate.lua
  replicate(own)
  --#include part_last_fence.lua
  return {1, left, writer and last_fence(KEYS[2], ARGV[5]) or tonumber(redis.call('GET', own))}
end

local ms = math.floor(now / 1000)
local held = redis.pcall('HEXISTS', KEYS[1], field) == 1
if held and (writer or redis.call('EXISTS', KEYS[5]) == 1) then
  return renew_grant(writer and KEYS[1] or KEYS[5])
end
if writer and redis.pcall('HEXISTS', KEYS[1], ARGV[1]) == 1 then
  return {4} -- the claim was downgraded to a reader after this request was sent
end

-- A reader may join other readers whether or not they are alive. So among many, it looks for expired ones only when
-- their number has doubled. The fence shows that the key is a lock.
local function joins_many_readers()
  local fields = not writer and redis.pcall('HLEN', KEYS[1])
  if type(fields) ~= 'number' or fields <= 64 then
    return false
  end
  local is_power_of_two = 2 ^ 32 % fields == 0
  return not is_power_of_two and redis.call('HGET', KEYS[1], 'mode') == 'read' and redis.call('EXISTS', KEYS[2]) == 1
end

local kind, detail = 'rw', 'read'
if not joins_many_readers() then
  kind, detail = occupant(KEYS[1], KEYS[6], KEYS[7], ms)
end
if kind and kind ~= 'rw' then
  return {2, kind, detail}
end
if not kind and head_of(KEYS[8], KEYS[9], ms, 5000, false) then
  return {2, 'mutex', ''}
end

-- Returns a Holdfast writer that waits ahead of this claim. Later readers yield to it, so that it cannot starve. With
-- `any`, waiting readers count too. Removes the waiters that it finds unsubscribed.
local function waits_ahead(any)
  for _, member in ipairs(redis.call('ZRANGE', KEYS[4], 0, 99)) do
    if member == field then
      return nil
    end
    local writes = string.sub(member, -6) == ':write'
    if writes or any then
      local receivers = redis.pcall('PUBSUB', 'NUMSUB', 'holdfast_news:' .. string.sub(member, 1, 36))
      if receivers.err or tonumber(receivers[2]) > 0 then
        return writes and string.sub(member, 1, -7) or member
      end
      redis.call('ZREM', KEYS[4], member)
    end
  end
end

-- Removes dead waiters from the wake list whenever it has grown to a multiple of 64. Waiters that joined in the last
-- second are kept, because they may not have subscribed yet. Fair waiters expire instead.
local function sweep()
  local new = tonumber(redis.call('ZSCORE', KEYS[4], field)) == tonumber(now)
  if not new or redis.call('ZCARD', KEYS[4]) % 64 ~= 0 then
    return
  end
  local old = redis.call('ZRANGEBYSCORE', KEYS[4], '-inf', string.format('%.0f', now - 1000000), 'LIMIT', 0, 1000)
  local channels = {}
  for i = 1, #old do
    channels[i] = 'holdfast_news:' .. string.sub(old[i], 1, 36)
  end
  local receivers = redis.pcall('PUBSUB', 'NUMSUB', unpack(channels))
  for i = 1, receivers.err and 0 or #old do
    if tonumber(receivers[2 * i]) == 0 and not redis.call('ZSCORE', KEYS[9], old[i]) then
      redis.call('ZREM', KEYS[4], old[i])
    end
  end
end

local ttl = redis.call('PTTL', KEYS[1])
local yields = not kind and ARGV[4] == '2'
--#include part_fair_order.lua
local order, fair = fair_order(KEYS[4], KEYS[9], false), ARGV[8] ~= nil
local fair_first, fair_ms
if redis.call('EXISTS', KEYS[9]) == 1 then
  fair_first, fair_ms = fair_ahead(order, field)
end
local compatible = not kind or (detail == 'read' and not writer)
local ahead = compatible and (fair_first or (yields or not writer) and waits_ahead(yields))
if compatible and not ahead then
  local reply = grant(ttl)
  redis.call('ZREM', KEYS[4], field)
  if fair then
    fair_leave(order, field, ARGV[9])
  end
  return reply
end

-- Find a blocking owner to report, and the time at which the last blocker expires. At most 64 readers are inspected.
local base, holder, fence, left = string.sub(KEYS[6], 1, -8), '', '', ttl
if ahead then
  holder, left = ahead, fair_ms or yields and 100 or 2000 -- retry soon: no message announces that waiter's death
elseif detail == 'write' then
  for _, name in ipairs(redis.call('HKEYS', KEYS[1])) do
    if string.sub(name, -6) == ':write' then
      holder = string.sub(name, 1, -7)
    end
  end
  fence = redis.call('GET', KEYS[2]) or ''
else
  local readers, last = redis.call('HKEYS', KEYS[1]), -2
  for i = 1, math.min(#readers, 65) do
    if readers[i] ~= 'mode' then
      local own = base .. readers[i] .. ':rwlock_timeout:1'
      holder = readers[i]
      fence = redis.call('GET', own) or ''
      last = math.max(last, redis.call('PTTL', own))
    end
  end
  if #readers <= 65 and last > 0 and (ttl < 0 or last < ttl) and is_holdfast(holder) then
    left = last
  end
end
local position, subscription = 0, fair and fair_first and 0 or 1
if ARGV[4] ~= '0' then
  if fair then
    position = fair_join(order, field, ARGV[2], ARGV[8])
  else
    add_waiter(KEYS[4], ARGV[2], 'NX', now, field)
  end
  sweep()
  subscription = with_poll_flag(subscription)
else
  --#include part_replica.lua
  local stale = replica_error(KEYS[3])
  if stale then
    return stale
  end
end
return {0, left, holder, client_info(holder), position, subscription, redis.call('HGET', KEYS[7], holder) or '', fence}
