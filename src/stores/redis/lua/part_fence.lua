-- SPDX-License-Identifier: MIT
-- fence() stores and returns the next fence, which is above the last one and at least `us`, the server's time. The key
-- lives `keep` ms after its last use, but a key without a TTL (Redisson's) gets none. If `keep` is '0', the fence is
-- Redisson's counter, which starts at 1 and never expires.
--
-- This is the first write of a grant, so a server that is out of memory rejects the attempt here.
local MAX_FENCE = 9e15 -- Lua numbers are not exact above this, so the fence might not increase
local function invalid_fence()
  error('wrong kind of value in the key of the fence')
end

local function fence(token, keep, us)
  if keep == '0' then
    local count = redis.call('INCR', token)
    if count > MAX_FENCE then
      invalid_fence()
    end
    if count > 1e12 then
      redis.call('PERSIST', token)
    end
    return count
  end
  local last = redis.call('GET', token)
  if last then
    last = tonumber(last)
    if not last or last > MAX_FENCE then
      invalid_fence()
    end
    if us <= last then
      us = last + 1
    end
    local left = redis.call('PTTL', token)
    if left == -1 then
      redis.call('SET', token, string.format('%.0f', us))
      return us
    end
    if left > tonumber(keep) then
      keep = left
    end
  end
  redis.call('SET', token, string.format('%.0f', us), 'PX', keep)
  return us
end
