-- SPDX-License-Identifier: MIT
-- Tries to acquire a mutex in the plain layout, where the lock is one string as SET NX PX creates it.
--
-- KEYS     1 lock
--          2 last fence
--          3 the claim's tombstone
--          4 wake list
--          5 notes of the holders
--          6 held permits, in case the name is a semaphore
-- ARGV     1 token, "holdfast:<uuid>:<claim>"
--          2 lease (ms)
--          3 deadline of this request (server time, us)
--          4 wait mode, as in attempt_mutex.lua
--          5 TTL of the fence (ms), or '' for the default
--          6 the claim's note, or ''
--          7 owner
--          ARGV[5] and ARGV[6] are left out if both are ''.
-- Writes   The fence, the lock with its TTL, and the wake list.
-- Returns  As attempt_mutex.lua. Subscription 1 means that the holder is foreign and will not publish its release.
--#include part_deadline.lua
local fence_keep, note, owner = ARGV[5], ARGV[6], ARGV[7]
if not owner then
  fence_keep, note, owner = nil, '', ARGV[5]
end
local contended = redis.call('EXISTS', KEYS[1], KEYS[3], KEYS[4]) > 0
if contended then
  if redis.call('EXISTS', KEYS[3]) == 1 then
    return {4}
  end
  local held = redis.pcall('GET', KEYS[1])
  if type(held) == 'table' then
    if not string.find(held.err, 'wrong kind') then
      return held
    end
    return {2, 'data', redis.call('TYPE', KEYS[1]).ok}
  end
  --#include part_common.lua
  if held and string.find(held, '^%-?%d+$') then
    --#include part_occupant.lua
    local kind, detail = occupant(KEYS[1], KEYS[6], KEYS[5], math.floor(now / 1000))
    if kind == 'semaphore' and redis.call('HEXISTS', KEYS[5], 'limit') == 1 then
      return {2, kind, detail}
    end
    held = kind and held
  end
  if held == ARGV[1] then
    --#include part_regrant.lua
    return regrant(KEYS[5], fence_keep)
  end

  local first = not held and ARGV[4] == '2' and redis.call('ZRANGE', KEYS[4], '0', '0')[1]
  if held or (first and first ~= owner) then
    local holder = first or (string.sub(held, 1, 9) == 'holdfast:' and string.sub(held, 10) or '')
    local left = first and 100 or redis.call('PTTL', KEYS[1])
    local subscription = holder == '' and 1 or 0
    if ARGV[4] ~= '0' then
      add_waiter(KEYS[4], ARGV[2], 'NX', now, owner)
      subscription = ARGV[4] == '3' and subscription or with_poll_flag(subscription)
    else
      --#include part_replica.lua
      local stale = replica_error(KEYS[3])
      if stale then
        return stale
      end
    end
    return {0, left, holder, client_info(holder), 0, subscription, redis.call('HGET', KEYS[5], holder) or '',
            redis.call('GET', KEYS[2]) or ''}
  end
end

local fence_key = KEYS[2]
--#include part_fence.lua
redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2])
if note ~= '' then
  --#include part_sole_note.lua
  set_sole_note(KEYS[5], string.sub(ARGV[1], 10), note, ARGV[2])
end
if contended then
  redis.call('ZREM', KEYS[4], owner)
end
return fence
