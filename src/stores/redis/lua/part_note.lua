-- SPDX-License-Identifier: MIT
-- Stores the note of a holder or waiter for at least `ms`. Notes are only informational, so errors are ignored. If the
-- server denies PEXPIRE, the note is not stored, because it would never expire.
--
-- A release leaves its note behind. Whenever there are 64 more notes, only those of the lock's holders are kept.
local function set_note(lock, holders, owner, note, ms)
  if not note or note == '' then
    return
  end
  local count = redis.pcall('HLEN', holders)
  if type(count) == 'number' and count > 0 and count % 64 == 0 then
    for _, field in ipairs(redis.pcall('HKEYS', holders)) do
      if redis.pcall('HEXISTS', lock, field) ~= 1 then
        redis.pcall('HDEL', holders, field)
      end
    end
  end
  local ttl = redis.pcall('PTTL', holders)
  if type(ttl) == 'number' then
    redis.pcall('HSET', holders, owner, note)
    if ttl < ms + 0 and redis.pcall('PEXPIRE', holders, ms) ~= 1 then
      redis.pcall('HDEL', holders, owner)
    end
  end
end
