-- SPDX-License-Identifier: MIT
-- Raises a holder's fence to the value that another Redlock server returned for the same claim.
--
-- KEYS     1 lock
--          2 last fence
--          3 for a reader: its lease key, whose value is its fence
-- ARGV     1 the owner's hash field, or its token in the plain layout
--          2 new fence
--          3 TTL of the fence (ms)
--          4 '1' for the plain layout
-- Returns  1 if the last fence is now at least that value, 0 if the claim does not hold the lock on this server.
local mine
if ARGV[4] == '1' then
  mine = redis.call('GET', KEYS[1]) == ARGV[1]
else
  mine = redis.call('HEXISTS', KEYS[1], ARGV[1]) == 1
end
if not mine then
  return 0
end
local last = tonumber(redis.call('GET', KEYS[2]) or 0)
if not last then
  return 0
end
if last < tonumber(ARGV[2]) then
  local left = redis.call('PTTL', KEYS[2])
  if left == -1 then
    redis.call('SET', KEYS[2], ARGV[2])
  else
    redis.call('SET', KEYS[2], ARGV[2], 'PX', math.max(left, tonumber(ARGV[3])))
  end
end
local lease = KEYS[3] and redis.call('PTTL', KEYS[3]) or 0
if lease > 0 then
  redis.call('SET', KEYS[3], ARGV[2], 'PX', string.format('%.0f', lease))
end
return 1
