-- SPDX-License-Identifier: MIT
-- Grants a mutex to the head of the wake list. The lock's key must not exist. Needs part_wake_list.lua.
--
-- A waiter that accepts this has recorded its terms (part_terms.lua):
--   <server time of its attempt> <ms until it retries> <its own time of that attempt> <owner or token> <lease>
--   <TTL of the fence> <note>
-- It gets the message "g<claim> <fence> <lease> <its own time> <server time of the attempt> <server time now>".
local FIRST_LEASE = '4000' -- ms; a waiter that is stopped or misses the message blocks the lock this long

local function retries_within_first_lease(terms, waiter, now)
  local asked, left = string.match(redis.call('HGET', terms, waiter) or '', '^(%d+) (%d+) ')
  return asked and asked + left * 1000 <= now + FIRST_LEASE * 1000 and
         redis.call('PUBSUB', 'NUMSUB', 'holdfast_news:' .. string.sub(waiter, 1, 36))[2] > 0
end

-- Returns true if the lock has a new holder. `plain` is the layout. A published grant is final even if it had no
-- receiver, because a cluster delivers the message on other nodes too.
local function hand_over(lock, wake, fence_key, terms, holders, plain)
  local first, second = unpack(redis.call('ZRANGE', wake, '0', '1'))
  local asked, sent, holder, lease, fence_keep, note = string.match(first and redis.call('HGET', terms, first) or '',
                                                                    '^(%d+) %S+ (%d+) (%S+) (%d+) (%d+) (.*)$')
  if not asked or plain ~= (holder ~= first) then
    return false
  end
  redis.call('HDEL', terms, first)
  local channel = 'holdfast_news:' .. string.sub(first, 1, 36)
  if redis.call('PUBSUB', 'NUMSUB', channel)[2] == 0 then
    return false
  end
  --#include part_clock.lua
  lease = #lease <= #FIRST_LEASE and lease + 0 < FIRST_LEASE + 0 and lease or FIRST_LEASE
  --#include part_fence.lua
  if plain then
    redis.call('SET', lock, holder, 'PX', lease)
  else
    --#include part_create_hash.lua
  end
  if note ~= '' then
    --#include part_sole_note.lua
    set_sole_note(holders, plain and string.sub(holder, 10) or holder, note, lease)
  end
  redis.call('ZREM', wake, first)
  if second and not retries_within_first_lease(terms, second, now) then
    wake_first(wake) -- its attempt tells it when the first lease ends
  end
  redis.call('PUBLISH', channel,
             'g' .. string.sub(first, 38) .. ' ' .. fence .. ' ' .. lease .. ' ' .. sent .. ' ' .. asked .. ' ' .. now)
  return true
end

-- Hands the lock over, or else wakes the first waiter. An error of the hand-over must not fail the release. If it
-- leaves a grant behind, the waiter's next attempt finds it.
local function pass_on(lock, wake, ...)
  local ok, granted = pcall(hand_over, lock, wake, ...)
  return ok and granted or wake_first(wake)
end
