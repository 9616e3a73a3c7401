-- SPDX-License-Identifier: MIT
-- Wakes the head of a fair queue. Needs part_publish.lua, part_wake_list.lua and part_queue.lua.

-- Returns true if the queue has a waiter. A Holdfast waiter that does not receive the message is removed as dead if it
-- was subscribed earlier. Otherwise it gets `wait` ms more, and the next waiter is notified too, so that it retries by
-- then.
local function wake_queue(channel, queue, timeouts, ms, wait)
  local owner, score = head_of(queue, timeouts, ms, wait, true)
  local index = 0
  while owner do
    if not is_holdfast(owner) then
      publish(channel .. ':' .. owner, '0')
      return true
    end
    if notify(owner) > 0 then
      return true
    end
    if score % 1 ~= 0 then
      dequeue(queue, timeouts, owner)
    else
      redis.call('ZADD', timeouts, string.format('%.1f', math.min(score, ms + wait)), owner)
      index = index + 1
    end
    owner = redis.call('LINDEX', queue, index)
    score = owner and tonumber(redis.call('ZSCORE', timeouts, owner) or ms)
  end
  return index > 0
end
