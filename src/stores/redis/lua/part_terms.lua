-- SPDX-License-Identifier: MIT
-- Adds a mutex's waiter to the wake list. If the attempt has a `terms` key, also records the terms on which a release
-- may hand the lock over (part_hand_over.lua). Uses the arguments of attempt_mutex.lua. `left` is the time until the
-- blocker expires, when the waiter retries at the latest.
local function join_wake_list(wake, terms, owner, left)
  add_waiter(wake, ARGV[2], 'NX', now, owner)
  if not terms then
    return
  end
  local ttl = extend_ttl(terms, ARGV[2])
  redis.call('HSET', terms, owner, table.concat({now, left, ARGV[8], ARGV[1], ARGV[2], ARGV[5], ARGV[6]}, ' '))
  if ttl == -2 then
    redis.call('PEXPIRE', terms, ARGV[2])
  elseif redis.call('HLEN', terms) > 2 * redis.call('ZCARD', wake) then -- dead waiters have left their terms behind
    for _, waiter in ipairs(redis.call('HKEYS', terms)) do
      if not redis.call('ZSCORE', wake, waiter) then
        redis.call('HDEL', terms, waiter)
      end
    end
  end
end
