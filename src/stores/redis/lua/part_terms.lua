-- SPDX-License-Identifier: MIT
-- Adds a mutex's waiter to the wake list. If the attempt has a `terms` key, also records the terms on which a release
-- may hand the lock over (part_hand_over.lua). Uses the arguments of attempt_mutex.lua. `left` is the time until the
-- blocker expires, when the waiter retries at the latest.
local function join_wake_list(wake, terms, owner, left)
  local ttl = add_waiter(wake, ARGV[2], 'NX', now, owner)
  if not terms then
    return
  end
  if ttl == -2 then
    redis.call('DEL', terms) -- those of dead waiters
  end
  ttl = extend_ttl(terms, ARGV[2])
  redis.call('HSET', terms, owner, table.concat({now, left, ARGV[8], ARGV[1], ARGV[2], ARGV[5], ARGV[6]}, ' '))
  if ttl == -2 then
    redis.call('PEXPIRE', terms, ARGV[2])
  end
end
