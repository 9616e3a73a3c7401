-- SPDX-License-Identifier: MIT
-- Grants a mutex, using the KEYS and ARGV of attempt_mutex.lua. The first PEXPIRE changes nothing. If the server denies
-- the command, the script fails there, before it creates a key without a TTL.
local function grant()
  local fence_value = fence(KEYS[2], ARGV[5], us)
  redis.call('PEXPIRE', KEYS[1], ARGV[2])
  redis.call('HSET', KEYS[1], ARGV[1], '1')
  redis.call('PEXPIRE', KEYS[1], ARGV[2])
  set_note(KEYS[8], ARGV[1], ARGV[6], ARGV[2] + 60000)
  return {1, tonumber(ARGV[2]), fence_value}
end
