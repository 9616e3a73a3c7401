-- SPDX-License-Identifier: MIT
-- The fair queue. An entry's score is the time (ms) at which its waiter counts as dead. Holdfast adds 0.5 if the client
-- was subscribed when it wrote the entry. For such an entry, a channel without subscribers means that the client is
-- dead.
local function dequeue(queue, timeouts, owner)
  redis.call('ZREM', timeouts, owner)
  redis.call('LREM', queue, '1', owner)
end

-- expiry_start() and expiry_add() compute the score of an entry from the entries ahead of it. The base is `wait` ms
-- from now. Redisson waiters never refresh their scores, and one that acquires or leaves subtracts its whole wait from
-- the other scores, so that wait is added in advance. It is the distance to the score of the Redisson waiter just
-- before it. Without one, it is five minutes (Redisson's default), or the entry's remaining time if that is longer.
local FOREIGN_WAIT = 300000
local function expiry_start(ms, wait)
  return {ms = ms, score = ms + wait, foreign_ahead = false}
end

-- Accounts for one more entry ahead. `score` is used only for foreign entries.
local function expiry_add(expiry, owner, score)
  if is_holdfast(owner) then
    expiry.previous = nil
    return
  end
  expiry.foreign_ahead = true
  if score and score > expiry.ms then
    local wait = expiry.previous and math.max(score - expiry.previous, 0) or math.max(score - expiry.ms, FOREIGN_WAIT)
    expiry.score = expiry.score + math.floor(wait)
  end
  expiry.previous = score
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
