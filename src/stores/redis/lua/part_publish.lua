-- SPDX-License-Identifier: MIT
-- Publishes on one of Redisson's channels. Notifications are only hints, so a failure must not fail the operation. A
-- leading "+" marks a cluster. Redisson clients may use sharded or classic pub/sub there, so both get the message.
local function publish(channel, text)
  if string.byte(channel) == 43 then
    channel = string.sub(channel, 2)
    redis.pcall('SPUBLISH', channel, text)
  end
  redis.pcall('PUBLISH', channel, text)
end
