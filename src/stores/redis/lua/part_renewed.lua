-- SPDX-License-Identifier: MIT
-- The common end of renew_mutex.lua and renew_plain.lua, after they have verified that the claim holds the lock.
if ARGV[2] == '0' then
  return 2
end
if redis.call('PTTL', KEYS[1]) < tonumber(ARGV[2]) then
  redis.call('PEXPIRE', KEYS[1], ARGV[2])
end
redis.pcall('PEXPIRE', KEYS[3], ARGV[2] + 60000)
return 1
