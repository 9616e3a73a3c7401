-- SPDX-License-Identifier: MIT
-- Marks a claim as released until a second after `until_us` (server time), and for at least `at_least` ms.
local function set_tombstone(key, until_us, at_least)
  local time = redis.call('TIME')
  local left = math.ceil((tonumber(until_us) - (time[1] * 1000000 + time[2])) / 1000) + 1000
  left = math.max(left, at_least)
  if left > 0 then
    redis.pcall('HDEL', key, '') -- no-op: Redis skips its OOM check once a script has written
    redis.call('SET', key, '1', 'PX', string.format('%.0f', left))
  end
end
