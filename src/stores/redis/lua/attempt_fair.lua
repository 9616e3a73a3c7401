-- SPDX-License-Identifier: MIT
-- Tries to acquire a fair mutex. The keys are those of Redisson's RFairLock, plus RFencedLock's token.
--
-- KEYS     As in attempt_mutex.lua.
-- ARGV     As in attempt_mutex.lua, except that '1' in ARGV[4] joins the fair queue if the claim is refused, and
--          ARGV[7] is how long an entry lives without a refresh (ms; at most the lease).
-- Writes   The fence, the lock with its TTL, and the queue entry. A repeated attempt refreshes its entry.
-- Returns  As attempt_mutex.lua. The subscription is 2 if a foreign client holds the lock or is ahead in the queue.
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
  dequeue(KEYS[5], KEYS[6], ARGV[1])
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

-- Returns the score for an entry behind the first `last` entries of the queue.
local function entry_score(entries, last)
  local expiry = expiry_start(ms, wait)
  for i = 1, last do
    expiry_add(expiry, entries[i],
               not is_holdfast(entries[i]) and tonumber(redis.call('ZSCORE', KEYS[6], entries[i]) or ms))
  end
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

local position, subscription = 0, 0
local entries = redis.call('LRANGE', KEYS[5], '0', '-1')
for i = 1, #entries do
  if entries[i] == ARGV[1] then
    position = i
    break
  end
  if not is_holdfast(entries[i]) then
    subscription = 2
  end
end
if holder and not is_holdfast(holder) then
  subscription = 2
end
if position > 0 then
  local old, new = tonumber(redis.call('ZSCORE', KEYS[6], ARGV[1]) or 0), entry_score(entries, position - 1)
  if new > old or (new % 1 > old % 1) then
    redis.call('ZREM', KEYS[6], '') -- no-op: Redis skips its OOM check once a script has written
    redis.call('ZADD', KEYS[6], string.format('%.1f', math.max(new, math.floor(old) + new % 1)), ARGV[1])
  end
elseif ARGV[4] == '1' then
  local new = entry_score(entries, #entries)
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
  position = #entries + 1
  set_note(KEYS[1], KEYS[8], ARGV[1], ARGV[6], DAY)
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
