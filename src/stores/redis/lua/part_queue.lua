-- SPDX-License-Identifier: MIT
-- The fair queue. An entry's score is the time (ms) at which its waiter counts as dead. Holdfast adds 0.5 if the client
-- was subscribed when it wrote the entry. For such an entry, a channel without subscribers means that the client is
-- dead.
local function dequeue(queue, timeouts, owner)
  redis.call('ZREM', timeouts, owner)
  redis.call('LREM', queue, '1', owner)
end

-- Removes expired entries from the front, and returns the owner and score of the first live one, or nil. If the lock is
-- `free`, a Holdfast head gets at most `wait` ms to take it. No client creates an entry without a score, but such an
-- entry gets one, so that it expires.
local function head_of(queue, timeouts, ms, wait, free)
  while true do
    local head = redis.call('LINDEX', queue, '0')
    if not head then
      return nil
    end
    local score = tonumber(redis.call('ZSCORE', timeouts, head) or ms + wait)
    if score > ms then
      if (free and is_holdfast(head) and score > ms + wait + 1) or not redis.call('ZSCORE', timeouts, head) then
        score = ms + wait + score % 1
        redis.call('ZADD', timeouts, string.format('%.1f', score), head)
      end
      return head, score
    end
    dequeue(queue, timeouts, head)
  end
end
