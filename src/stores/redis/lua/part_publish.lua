-- SPDX-License-Identifier: MIT
-- Publishes on one of Redisson's channels. Notifications are only hints, so a failure must not fail the operation. A
-- leading "+" marks a cluster. Redisson clients may use sharded or classic pub/sub there, so both get the message.
-- Returns true if the message had a receiver.
local function publish(channel, text)
  local sharded = 0
  if string.byte(channel) == 43 then
    channel = string.sub(channel, 2)
    sharded = tonumber(redis.pcall('SPUBLISH', channel, text)) or 0
  end
  local classic = redis.pcall('PUBLISH', channel, text)
  return sharded > 0 or classic ~= 0 and type(classic) == 'number'
end
