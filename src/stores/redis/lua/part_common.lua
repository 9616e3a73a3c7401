-- SPDX-License-Identifier: MIT
-- Helpers that most scripts share.

-- Returns true if the owner belongs to a Holdfast client, whose UUID is version 8.
local function is_holdfast(owner)
  return string.sub(owner, 15, 15) == '8'
end

-- Returns the host, pid, program and note of the owner's client, or ''. The key is in another slot than the lock, so
-- reading it may fail.
local function client_info(owner)
  if not is_holdfast(owner) then
    return ''
  end
  local text = redis.pcall('GET', 'holdfast_client:' .. string.sub(owner, 1, 36))
  return type(text) == 'string' and text or ''
end

-- Extends the key's TTL to at least `ms`, and returns the old PTTL. Callers also use it before they create the key. It
-- changes nothing then, but a server that denies PEXPIRE fails the script before a key without a TTL exists.
local function extend_ttl(key, ms)
  local left = redis.call('PTTL', key)
  if left < tonumber(ms) then
    redis.call('PEXPIRE', key, ms)
  end
  return left
end

-- Adds a waiter to the wake list, which then lives at least for the lease. `...` are the arguments of ZADD. The ZREM
-- removes nothing. Redis skips its OOM check once a script has written, so a waiter can join even if memory is full.
local function add_waiter(wake, lease, ...)
  local ttl = extend_ttl(wake, lease)
  redis.call('ZREM', wake, '')
  redis.call('ZADD', wake, ...)
  if ttl == -2 then
    redis.call('PEXPIRE', wake, lease)
  end
end

-- Adds 4 to the subscription if scripts may not publish (because of an ACL or a managed service). The waiter must then
-- poll. The probed channel has no subscribers.
local function with_poll_flag(subscription)
  return type(redis.pcall('PUBLISH', 'holdfast_news:', '')) == 'number' and subscription or subscription + 4
end
