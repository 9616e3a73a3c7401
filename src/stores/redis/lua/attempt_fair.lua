-- SPDX-License-Identifier: MIT
-- Tries to acquire a fair mutex. The keys are those of Redisson's RFairLock, plus RFencedLock's token.
--
-- KEYS     As in attempt_mutex.lua.
-- ARGV     As in attempt_mutex.lua, except that '1' in ARGV[4] joins the fair queue if the claim is refused, and
--          ARGV[7] is how long an entry lives without a refresh (ms; at most the lease).
-- Writes   The fence, the lock with its TTL, and the queue entry. A repeated attempt refreshes its entry.
-- Returns  As attempt_mutex.lua. The subscription is 2 if a foreign client holds the lock or is ahead in the queue. The
--          position is -1 if the claim is queued too far back to count.
--#include part_deadline.lua
if redis.call('EXISTS', KEYS[1], KEYS[3], KEYS[5]) == 0 then
  --#include part_grant.lua
  return fence
end
if redis.call('EXISTS', KEYS[3]) == 1 then
  return {4}
end
--#include part_common.lua
--#include part_note.lua
--#include part_occupant.lua
--#include part_queue.lua
local DAY = 86400000
local ms = math.floor(now / 1000)
local wait = tonumber(ARGV[7] or 5000)
local kind, holder = occupant(KEYS[1], KEYS[7], KEYS[8], ms)
if kind and kind ~= 'mutex' then
  return {2, kind, holder}
end
if holder == ARGV[1] then
  --#include part_regrant.lua
  if redis.call('ZSCORE', KEYS[6], ARGV[1]) then
    dequeue(KEYS[5], KEYS[6], ARGV[1])
  end
  return regrant(KEYS[8], ARGV[5])
end
local head, score = head_of(KEYS[5], KEYS[6], ms, wait, not kind)
if not kind and (not head or head == ARGV[1]) then
  local fence_key, fence_keep = KEYS[2], ARGV[5]
  --#include part_fence.lua
  local lock, holder, lease = KEYS[1], ARGV[1], ARGV[2]
  --#include part_create_hash.lua
  set_note(KEYS[1], KEYS[8], ARGV[1], ARGV[6], ARGV[2])
  if head then
    dequeue(KEYS[5], KEYS[6], head)
  end
  return fence
end

--#include part_queue_scores.lua
local COUNTED_MAX = 64
local old, length = tonumber(redis.call('ZSCORE', KEYS[6], ARGV[1])), redis.call('ZCARD', KEYS[6])

-- Reads the entries up to the index `last`. Returns the expiry and the position of the claim, and whether it is among
-- them. If it is not, the two are those of an entry behind them.
local function walk(last)
  local expiry, entries = expiry_start(ms, wait), redis.call('LRANGE', KEYS[5], '0', last)
  for i, owner in ipairs(entries) do
    if owner == ARGV[1] then
      return expiry, i, true
    end
    expiry_add(expiry, owner, not is_holdfast(owner) and tonumber(redis.call('ZSCORE', KEYS[6], owner) or ms))
  end
  return expiry, #entries + 1, false
end

-- Returns the last entry, if the queue is as long as its scores say. One of the two keys may have been evicted.
local function tail()
  local entries = redis.call('LRANGE', KEYS[5], length - 1, length)
  return #entries == 1 and entries[1]
end

local function has_base_score(owner)
  return is_holdfast(owner) and is_base_score(tonumber(redis.call('ZSCORE', KEYS[6], owner)), ms, wait) and
      not shows_foreign_waiter(KEYS[6], ms, wait)
end

-- Returns what a walk of the whole queue would, but usually reads only the ends of a long one. If the lease is longer
-- than `wait`, fair_entries.lua accounts for the foreign waiters that this leaves out.
local function locate()
  local last = length > 0 and tail()
  if last and not old and (ARGV[4] ~= '1' or has_base_score(last)) then
    return expiry_start(ms, wait), length + 1, false
  end
  if last and old and length > COUNTED_MAX and (wait < tonumber(ARGV[2]) or has_base_score(ARGV[1])) then
    local expiry, position, found = walk(COUNTED_MAX - 1)
    expiry.foreign_ahead = expiry.foreign_ahead or not is_base_score(old, ms, wait)
    return expiry, found and position or -1, true
  end
  return walk(-1)
end

local function entry_score(expiry)
  local receivers = redis.pcall('PUBSUB', 'NUMSUB', 'holdfast_news:' .. string.sub(ARGV[1], 1, 36))
  local half = type(receivers) == 'table' and not receivers.err and tonumber(receivers[2]) > 0 and 0.5 or 0
  return expiry.score + half
end

-- Makes a queue key expire at most a day after its last waiter. A key that Redisson created keeps having no TTL.
-- Returns true if the key does not exist yet.
local function keep_alive(key)
  local ttl = redis.call('PTTL', key)
  if ttl == -2 or (ttl >= 0 and ttl < DAY / 2) then
    redis.call('PEXPIRE', key, DAY)
  end
  return ttl == -2
end

local expiry, position, queued = locate()
local subscription = (expiry.foreign_ahead or holder and not is_holdfast(holder)) and 2 or 0
if queued then
  local new = entry_score(expiry)
  old = old or 0
  if new > old or (new % 1 > old % 1) then
    redis.call('ZREM', KEYS[6], '') -- no-op: Redis skips its OOM check once a script has written
    redis.call('ZADD', KEYS[6], string.format('%.1f', math.max(new, math.floor(old) + new % 1)), ARGV[1])
  end
elseif ARGV[4] == '1' then
  local new = entry_score(expiry)
  local fresh, scores_fresh = keep_alive(KEYS[5]), keep_alive(KEYS[6])
  redis.call('ZREM', KEYS[6], '')
  redis.call('ZADD', KEYS[6], string.format('%.1f', new), ARGV[1])
  if scores_fresh then
    redis.call('PEXPIRE', KEYS[6], DAY)
  end
  redis.call('RPUSH', KEYS[5], ARGV[1])
  if fresh then
    redis.call('PEXPIRE', KEYS[5], DAY)
  end
  set_note(KEYS[1], KEYS[8], ARGV[1], ARGV[6], DAY)
else
  position = 0
end
if ARGV[4] == '1' then
  subscription = with_poll_flag(subscription)
else
  --#include part_replica.lua
  local stale = replica_error(KEYS[3])
  if stale then
    return stale
  end
end
local blocker, left = holder, nil
if holder then
  left = redis.call('PTTL', KEYS[1])
else
  blocker, left = head, math.ceil(score - ms)
end
return {0, left, blocker, client_info(blocker), position, subscription, redis.call('HGET', KEYS[8], blocker) or '',
        holder and redis.call('GET', KEYS[2]) or ''}
