-- SPDX-License-Identifier: MIT
-- Tries to acquire a mutex. The keys are those of Redisson's RLock, plus RFencedLock's token. The attempt never
-- overtakes waiters in the fair queue. A "foreign" client is one of another library.
--
-- KEYS     1 lock
--          2 last fence
--          3 the claim's tombstone
--          4 wake list (Holdfast's waiters outside the fair queue)
--          5 fair queue
--          6 scores of the fair queue
--          7 held permits, in case the name is a semaphore
--          8 notes of the holders
-- ARGV     1 owner
--          2 lease (ms)
--          3 deadline of this request (server time, us)
--          4 wait mode. '0': do not wait. '1': join the wake list if refused. '2': like '1', but yield a free lock to
--            the head of the wake list. '3': like '1', but the client expects to be in the list already.
--          5 TTL of the fence (ms), or '0' for Redisson's counter
--          6 the claim's note, or ''
--          7 time for the head of the fair queue to take a free lock (ms)
-- Writes   The fence, the lock with its TTL, and the wake list. A repeated attempt renews its own grant.
-- Returns  {1, remaining lease, fence}   granted
--          {0, ms until the blocker expires (-1: never), blocking owner, its client info, queue position,
--              subscription, the blocker's note, its fence}
--                                        refused
--          {2, kind, detail}             the name is in use as something else; see occupant()
--          {3, server time in us}        the request arrived after its deadline
--          {4}                           the claim was already released
--
-- `subscription` says which channel the waiter needs besides its client's own: 0 none, 1 Redisson's channel of the
-- lock, 2 Redisson's channel of this fair waiter. 4 is added if the waiter must poll.
--#include part_fence.lua
--#include part_common.lua
local time = redis.call('TIME')
local us = time[1] * 1000000 + time[2]
if us > tonumber(ARGV[3]) then
  return {3, us}
end

--#include part_grant.lua

if ARGV[4] ~= '3' and redis.call('EXISTS', KEYS[1], KEYS[3], KEYS[4], KEYS[5]) == 0 then
  return grant()
end
-- The lock is free, but the wake list is not empty. This is the usual path of a waiter that was just woken.
if ARGV[4] ~= '2' and redis.call('EXISTS', KEYS[1], KEYS[3], KEYS[5]) == 0 then
  local reply = grant()
  redis.call('ZREM', KEYS[4], ARGV[1])
  return reply
end
if redis.call('EXISTS', KEYS[3]) == 1 then
  return {4}
end
--#include part_occupant.lua
--#include part_queue.lua
local ms = math.floor(us / 1000)
local kind, detail = occupant(KEYS[1], KEYS[7], KEYS[8], ms)
if kind and kind ~= 'mutex' then
  return {2, kind, detail}
end
if detail == ARGV[1] then
  local left = extend_ttl(KEYS[1], ARGV[2])
  return {1, math.max(left, tonumber(ARGV[2])), tonumber(redis.call('GET', KEYS[2]) or 0)}
end
local left
if kind then
  left = redis.call('PTTL', KEYS[1])
else
  local score
  detail, score = head_of(KEYS[5], KEYS[6], ms, tonumber(ARGV[7]), true)
  local first = not detail and ARGV[4] == '2' and redis.call('ZRANGE', KEYS[4], 0, 0)[1]
  if first and first ~= ARGV[1] then
    detail, score = first, ms + 100 -- that waiter was notified, but may be dead
  end
  if not detail then
    local reply = grant()
    redis.call('ZREM', KEYS[4], ARGV[1])
    return reply
  end
  left = math.ceil(score - ms)
end

local subscription = 0
if ARGV[4] ~= '0' then
  add_waiter(KEYS[4], ARGV[2], us, ARGV[1], 'NX')
  if not is_holdfast(detail) and redis.call('ZRANGE', KEYS[4], 0, 0)[1] == ARGV[1] then
    subscription = 1
  end
  subscription = ARGV[4] == '3' and subscription or with_poll_flag(subscription)
end
return {0, left, detail, client_info(detail), 0, subscription, redis.call('HGET', KEYS[8], detail) or '',
        kind and redis.call('GET', KEYS[2]) or ''}
