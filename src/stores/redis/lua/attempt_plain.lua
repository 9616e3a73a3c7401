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
--          5 TTL of the fence (ms)
--          6 the claim's note, or ''
--          7 owner
-- Writes   The fence, the lock with its TTL, and the wake list.
-- Returns  As attempt_mutex.lua. Subscription 1 means that the holder is foreign and will not publish its release.
--#include part_fence.lua
--#include part_common.lua
local time = redis.call('TIME')
local us = time[1] * 1000000 + time[2]
if us > tonumber(ARGV[3]) then
  return {3, us}
end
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
if held and string.find(held, '^%-?%d+$') then
  --#include part_occupant.lua
  local kind, detail = occupant(KEYS[1], KEYS[6], KEYS[5], math.floor(us / 1000))
  if kind == 'semaphore' and redis.call('HEXISTS', KEYS[5], 'limit') == 1 then
    return {2, kind, detail}
  end
  held = kind and held
end
if held == ARGV[1] then
  local left = extend_ttl(KEYS[1], ARGV[2])
  return {1, math.max(left, tonumber(ARGV[2])), tonumber(redis.call('GET', KEYS[2]) or 0)}
end
local first = not held and ARGV[4] == '2' and redis.call('ZRANGE', KEYS[4], 0, 0)[1]
if first == ARGV[7] then
  first = false
end
if not held and not first then
  local fence_value = fence(KEYS[2], ARGV[5], us)
  redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2])
  set_note(KEYS[5], string.sub(ARGV[1], 10), ARGV[6], ARGV[2] + 60000)
  redis.call('ZREM', KEYS[4], ARGV[7])
  return {1, tonumber(ARGV[2]), fence_value}
end
local holder = first or (string.sub(held, 1, 9) == 'holdfast:' and string.sub(held, 10) or '')
local subscription = holder == '' and 1 or 0
if ARGV[4] ~= '0' then
  add_waiter(KEYS[4], ARGV[2], us, ARGV[7], 'NX')
  subscription = ARGV[4] == '3' and subscription or with_poll_flag(subscription)
end
return {0, first and 100 or redis.call('PTTL', KEYS[1]), holder, client_info(holder), 0, subscription,
        redis.call('HGET', KEYS[5], holder) or '', redis.call('GET', KEYS[2]) or ''}
