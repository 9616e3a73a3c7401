-- SPDX-License-Identifier: MIT
-- Creates a mutex in Redisson's layout. If the server denies PEXPIRE, the script fails and leaves no permanent key.
local function create_lock(lock, owner, lease)
  redis.call('HSET', lock, owner, '1')
  if redis.pcall('PEXPIRE', lock, lease) ~= 1 then
    redis.call('HDEL', lock, owner)
    redis.call('PEXPIRE', lock, lease) -- raises the error
  end
end
