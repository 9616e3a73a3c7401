-- SPDX-License-Identifier: MIT
-- The scores of Holdfast's entries in the fair queue. Needs part_common.lua.
-- luacheck: read globals is_holdfast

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

-- The next two functions tell from the scores whether foreign waiters need to be accounted for. Only then must a script
-- walk the queue.

-- Returns true if no foreign wait has been added to a Holdfast entry's score, or subtracted from it.
local function is_base_score(score, ms, wait)
  return score and score > ms and score <= ms + wait + 1
end

-- Returns true if the highest score is that of a foreign waiter, or of an entry behind one.
local function shows_foreign_waiter(timeouts, ms, wait)
  local top = redis.call('ZRANGE', timeouts, '-1', '-1', 'WITHSCORES')
  return top[1] and (not is_holdfast(top[1]) or top[2] - ms > math.max(wait + 1, FOREIGN_WAIT))
end
