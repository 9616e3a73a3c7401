-- SPDX-License-Identifier: MIT
-- Creates `lock` in Redisson's layout, for `holder` and `lease`. If the server denies PEXPIRE, the script fails and
-- leaves no permanent key.
redis.call('HSET', lock, holder, '1')
if redis.pcall('PEXPIRE', lock, lease) ~= 1 then
  redis.call('HDEL', lock, holder)
  redis.call('PEXPIRE', lock, lease) -- raises the error
end
