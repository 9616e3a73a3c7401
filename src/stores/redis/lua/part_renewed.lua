-- SPDX-License-Identifier: MIT
-- The common end of renew_mutex.lua and renew_plain.lua, after they have verified that the claim holds the lock.
local has_more_keys = redis.call('EXISTS', KEYS[2], KEYS[3]) > 0
if has_more_keys and redis.call('EXISTS', KEYS[2]) == 1 then
  return replica_error(KEYS[2]) or 3
end
if ARGV[2] == '0' then
  return replica_error(KEYS[2]) or 2
end
local extended = redis.call('PTTL', KEYS[1]) < ARGV[2] + 0
if extended then
  redis.call('PEXPIRE', KEYS[1], ARGV[2])
end
if has_more_keys then
  --#include part_extend_notes.lua
  extend_notes(KEYS[3], ARGV[2])
end
return extended and 1 or replica_error(KEYS[2]) or 1
