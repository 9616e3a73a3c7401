-- SPDX-License-Identifier: MIT
-- fence() stores the next fence and returns it as text. It is above the last one and at least the server's time (`now`
-- and `us` of part_clock.lua). The key lives `keep` ms after its last use, but a key without a TTL (Redisson's) gets
-- none. If `keep` is '0', the fence is Redisson's counter, which starts at 1 and never expires.
--
-- This is the first write of a grant, so a server that is out of memory rejects the attempt here.
local function fence(key, keep, now, us)
  local DAY, MINUTE_US = '86400000', 6e7
  local MAX_FENCE = 9e15 -- Lua numbers are not exact above this, so the fence might not increase
  local INVALID = 'wrong kind of value in the key of the fence'
  keep = keep or DAY
  if keep == '0' then
    local count = redis.call('INCR', key)
    if count > MAX_FENCE then
      error(INVALID)
    end
    if count > 1e12 then
      redis.call('PERSIST', key)
    end
    return string.format('%.0f', count)
  end

  -- One command usually suffices, because only the first grant of each minute refreshes a TTL of a day.
  local stored = redis.pcall('SET', key, now, 'XX', 'KEEPTTL', 'GET')
  local last = tonumber(stored)
  if last and last < us then
    if keep == DAY and last >= us - us % MINUTE_US then
      return now
    end
  elseif type(stored) == 'table' then -- a server before 6.2 lacks these options
    stored = redis.call('GET', key)
    last = tonumber(stored)
  elseif stored then
    redis.call('SET', key, stored, 'KEEPTTL') -- the time is not the next fence
  end

  if stored and not (last and last <= MAX_FENCE) then
    error(INVALID)
  end
  if stored and last >= us then
    now = string.format('%.0f', last + 1)
  end
  local left = stored and redis.call('PTTL', key) or 0
  if left == -1 then
    redis.call('SET', key, now)
  else
    redis.call('SET', key, now, 'PX', left > keep + 0 and left or keep)
  end
  return now
end
