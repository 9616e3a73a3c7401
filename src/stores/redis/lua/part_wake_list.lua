-- SPDX-License-Identifier: MIT
-- Wakes Holdfast waiters. Notifications are only hints, so a failed PUBLISH must not fail the operation.

-- Notifies the owner's client that its claim should retry. Returns the number of receivers, or 1 if PUBLISH is denied.
local function notify(owner)
  local receivers = redis.pcall('PUBLISH', 'holdfast_news:' .. string.sub(owner, 1, 36),
                            'c' .. string.sub(owner, 38, 77))
  return type(receivers) == 'number' and receivers or 1
end

-- Wakes the first subscribed waiter in the wake list, and returns true if there is one. Removes the waiters before it.
-- They are dead or disconnected, and a disconnected client retries when it reconnects.
local function wake_first(wake)
  while true do
    local first = redis.call('ZRANGE', wake, '0', '0')[1]
    if not first or notify(first) > 0 then
      return first and true
    end
    redis.call('ZREM', wake, first)
  end
end
