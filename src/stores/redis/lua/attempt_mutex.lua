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
--          3 deadline of this request (server time, us), and the replicas; see part_deadline.lua
--          4 wait mode. '0': do not wait. '1': join the wake list if refused. '2': like '1', but yield a free lock to
--            the head of the wake list. '3': like '1', but the client expects to be in the list already.
--          5 TTL of the fence (ms), '' for the default, or '0' for Redisson's counter
--          6 the claim's note, or ''
--          7 time for the head of the fair queue to take a free lock (ms)
--          ARGV[5] to ARGV[7] are left out if all have their defaults: '', no note, and 5 s.
-- Writes   The fence, the lock with its TTL, and the wake list. A repeated attempt renews its own grant.
-- Returns  fence, as a string            granted for the requested lease
--          {1, remaining lease, fence}   granted earlier
--          {0, ms until the blocker expires (-1: never), blocking owner, its client info, queue position,
--              subscription, the blocker's note, its fence}
--                                        refused
--          {2, kind, detail}             the name is in use as something else; see occupant()
--          {3, server time in us}        the request arrived after its deadline
--          {4}                           the claim was already released
--
-- `subscription` says which channel the waiter needs besides its client's own: 0 none, 1 Redisson's channel of the
-- lock, 2 Redisson's channel of this fair waiter. 4 is added if the waiter must poll.
--
-- Lua creates a function each time it passes the definition. The scripts therefore include a part only in the branch
-- that needs it, and the parts of an uncontended grant are statements instead of functions.
local KEYS, ARGV, redis = KEYS, ARGV, redis
--#include part_deadline.lua
local mode = ARGV[4]
local contended = mode == '3' or redis.call('EXISTS', KEYS[1], KEYS[3], KEYS[4], KEYS[5]) > 0

-- The wake list alone blocks only a claim that yields.
if contended and (mode == '2' or redis.call('EXISTS', KEYS[1], KEYS[3], KEYS[5]) > 0) then
  if redis.call('EXISTS', KEYS[3]) == 1 then
    return {4}
  end
  --#include part_common.lua
  --#include part_occupant.lua
  local ms = math.floor(now / 1000)
  local kind, blocker = occupant(KEYS[1], KEYS[7], KEYS[8], ms)
  if kind and kind ~= 'mutex' then
    return {2, kind, blocker}
  end
  if blocker == ARGV[1] then
    --#include part_regrant.lua
    return regrant(KEYS[8], ARGV[5])
  end

  local left
  if kind then
    left = redis.call('PTTL', KEYS[1])
  else
    --#include part_queue.lua
    local head, score = head_of(KEYS[5], KEYS[6], ms, tonumber(ARGV[7] or 5000), true)
    local first = not head and mode == '2' and redis.call('ZRANGE', KEYS[4], '0', '0')[1]
    if head then
      blocker, left = head, math.ceil(score - ms)
    elseif first and first ~= ARGV[1] then
      blocker, left = first, 100 -- that waiter was notified, but may be dead
    end
  end

  if blocker then
    local subscription = 0
    if mode ~= '0' then
      add_waiter(KEYS[4], ARGV[2], 'NX', now, ARGV[1])
      if not is_holdfast(blocker) and redis.call('ZRANGE', KEYS[4], '0', '0')[1] == ARGV[1] then
        subscription = 1
      end
      subscription = mode == '3' and subscription or with_poll_flag(subscription)
    else
      --#include part_replica.lua
      local stale = replica_error(KEYS[3])
      if stale then
        return stale
      end
    end
    return {0, left, blocker, client_info(blocker), 0, subscription, redis.call('HGET', KEYS[8], blocker) or '',
            kind and redis.call('GET', KEYS[2]) or ''}
  end
end

--#include part_grant.lua
if contended then
  redis.call('ZREM', KEYS[4], ARGV[1])
end
return fence
