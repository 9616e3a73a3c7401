-- SPDX-License-Identifier: MIT
-- The order of fair readers, writers and semaphore claims. They stay out of the fair queue, because every client takes
-- a name with such a queue for a mutex. Needs `now`.
--
-- Such a waiter is a member of both the wake list and the scores of the fair queue. One of them has its arrival and the
-- other its expiry (us). The wake list keeps its usual meaning: expiries for a semaphore, and arrivals otherwise. Each
-- attempt moves the expiry, as does fair_places.lua. Only the first waiter listens on Redisson's channel, and it wakes
-- the next when it leaves.
local function fair_order(wake, scores, is_semaphore)
  return {wake = wake, scores = scores, arrivals = is_semaphore and scores or wake,
          expiries = is_semaphore and wake or scores}
end

-- Returns the owner of the first live fair waiter ahead of `member` and the ms until it expires, or nil. Removes the
-- dead waiters before it.
local function fair_ahead(order, member)
  local index = 0
  while true do
    local other = redis.call('ZRANGE', order.arrivals, index, index)[1]
    if not other or other == member then
      return nil
    end
    local expiry = redis.call('ZSCORE', order.expiries, other)
    if expiry and expiry - now > 0 then
      return string.sub(other, 1, 77), math.ceil((expiry - now) / 1000)
    end
    if redis.call('ZREM', order.scores, other) == 1 then
      redis.call('ZREM', order.wake, other)
    else
      index = index + 1 -- that waiter is not fair
    end
  end
end

-- Adds a waiter or keeps it for `entry_ms` more, and returns its position. Needs part_common.lua.
local function fair_join(order, member, lease, entry_ms)
  local last = redis.call('ZRANGE', order.arrivals, '-1', '-1', 'WITHSCORES')[2] or 0
  add_waiter(order.arrivals, lease, 'NX', string.format('%.0f', math.max(now + 0, last + 1)), member)
  add_waiter(order.expiries, lease, string.format('%.0f', now + entry_ms * 1000), member)
  return redis.call('ZCOUNT', order.arrivals, '-inf', redis.call('ZSCORE', order.arrivals, member))
end

-- For a claim that has left the wake list. If it was fair, wakes the next fair waiter and all that are not fair.
local function fair_leave(order, member, channel)
  if redis.call('ZREM', order.scores, member) == 0 then
    return
  end
  --#include part_publish.lua
  --#include part_wake_list.lua
  local first = fair_ahead(order)
  if first then
    notify(first)
  end
  publish(channel, '0')
end
