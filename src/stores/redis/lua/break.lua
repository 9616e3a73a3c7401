-- SPDX-License-Identifier: MIT
-- Forcibly removes one claim, or all grants of a name, and wakes waiters. A removed waiter gets a
-- tombstone and a notification, so that it stops waiting. A mutex's grant that is removed by its id gets a tombstone
-- too, because its client may not know of the grant yet, and would take it again.
--
-- KEYS     The keys of one name, as listed in part_inspect.lua. Then the tombstone if one claim is removed, or the
--          mark for 'forget'. That key is left out if an ACL denies it.
-- ARGV     1 the claim's id in hexadecimal, or '' for all grants
--          2 the same id as it appears in an owner (40 decimal digits)
--          3 time for the head of the fair queue to take a free lock (ms)
--          4 which strings count as plain locks; see token_of()
--          5 '+' in a cluster, otherwise ''
--          6 Without an id: what an earlier call has seen. Nothing else is removed (contract 29).
--            With an id: 'forget' to remove only the mark, if that claim holds (contract 30), otherwise ''.
-- Returns  {number of removed claims, type, seen}. The type is '' unless the key is not a lock and was left
--          unchanged. `seen` has a SHA-1 of each grant that was spared. For 'forget', the number is 1 if the
--          claim holds.

--#include part_inspect.lua
--#include part_common.lua
--#include part_queue.lua
--#include part_publish.lua
--#include part_role.lua
--#include part_replica.lua
--#include part_wake_list.lua
--#include part_wake_queue.lua

local lock, queue, timeouts, permits, wake, holders = KEYS[1], KEYS[3], KEYS[4], KEYS[5], KEYS[6], KEYS[7]
local id, digits, wait = ARGV[1], ARGV[2], tonumber(ARGV[3])
local removed, was_head = 0, false

local seen, spared = {}, {}
for at = 1, #ARGV[6], 40 do
  seen[ARGV[6]:sub(at, at + 39)] = true
end

local function was_seen(text)
  local digest = redis.sha1hex(text)
  if not seen[digest] then
    spared[#spared + 1] = digest
  end
  return seen[digest]
end

local function is_target(owner)
  if id == '' then
    return was_seen(owner)
  end
  local own = id_of(owner)
  return own == id or own == '' and owner:sub(38) == digits
end

local function notify_redisson(prefix, text)
  publish(ARGV[5] .. channel(KEYS, prefix), text)
end

-- A removed waiter finds its tombstone at its next attempt: when it is notified, or after a third of its lease. The
-- wake list's TTL is at least that lease, so the tombstone lives long enough.
local ttl = string.format('%.0f', math.max(60000, redis.call('PTTL', wake)))
local function set_waiter_tombstone()
  if KEYS[8] then
    redis.pcall('SET', KEYS[8], '1', 'PX', ttl)
  end
end

local function break_mutex(fields)
  for _, field in ipairs(fields) do
    if is_target(field.owner) then
      removed = removed + redis.call('HDEL', lock, field.owner)
      redis.pcall('HDEL', holders, field.owner)
      if id ~= '' and is_holdfast(field.owner) then
        set_waiter_tombstone()
      end
    end
  end
  if redis.call('EXISTS', lock) == 0 then
    notify_redisson('redisson_lock__channel', '0')
  end
end

-- Read locks nested in a write lock stay unless they are targeted too. A reader's lease keys are deleted with its
-- field.
local function break_rw(fields, mode)
  local key_prefix, left = permits:sub(1, -#'timeout' - 1), 0
  for _, field in ipairs(fields) do
    if is_target(field.owner) then
      removed = removed + redis.call('HDEL', lock, field.owner .. (field.write and ':write' or ''))
      redis.pcall('HDEL', holders, field.owner)
      for i = 1, field.write and 0 or math.min(field.count, MAX_REENTRIES) do
        redis.call('DEL', key_prefix .. field.owner .. ':rwlock_timeout:' .. i)
      end
      mode = field.write and 'read' or mode
    else
      left = left + 1
    end
  end
  if left == 0 then
    redis.call('DEL', lock)
  elseif removed > 0 then
    redis.call('HSET', lock, 'mode', mode)
  end
  if removed > 0 then
    notify_redisson('redisson_rwlock', '1')
  end
end

local function break_permits()
  local count = 0
  for _, claim in ipairs(permits_of(permits)) do
    if id == '' and was_seen(claim.id) or hex(claim.id) == id then
      for _, member in ipairs(claim.members) do
        count = count + redis.call('ZREM', permits, member)
      end
      redis.pcall('HDEL', holders, claim.id:sub(1, 12))
      removed = removed + 1
    end
  end
  if count > 0 then
    -- The next attempt recreates an evicted counter. INCRBY would create it without a TTL.
    local free = redis.call('EXISTS', lock) == 1 and redis.call('INCRBY', lock, count) or count
    notify_redisson('redisson_sc', tostring(math.max(free, 0)))
  end
end

local function break_token(token)
  if id == '' and was_seen(token) or token_id(token) == id then
    removed = removed + redis.call('DEL', lock)
    redis.pcall('DEL', holders)
    if id ~= '' and token:find('^holdfast:') then
      set_waiter_tombstone()
    end
  end
end

-- Returns true if the string looks like the counter of an idle semaphore.
local function is_count(key)
  return redis.call('STRLEN', key) < 16 and redis.call('GET', key):match('^%-?%d+$') ~= nil
end

-- Removes at most one waiter, and notifies it so that it stops waiting.
local function break_waiters()
  if type_of(queue) == 'list' and type_of(timeouts) == 'zset' then
    for index, owner in ipairs(redis.call('LRANGE', queue, 0, MAX_ENTRIES - 1)) do
      if is_target(owner) and removed == 0 then
        dequeue(queue, timeouts, owner)
        removed, was_head = 1, index == 1
        set_waiter_tombstone()
        notify(owner)
      end
    end
  end
  if type_of(wake) == 'zset' then
    for index, member in ipairs(redis.call('ZRANGE', wake, 0, MAX_ENTRIES - 1)) do
      local owner = split(member)
      if owner and is_target(owner) and removed == 0 then
        removed, was_head = redis.call('ZREM', wake, member), index == 1
        set_waiter_tombstone()
        notify(owner)
      end
    end
  end
end

-- Returns the key's type if the key is not a lock, otherwise ''.
local function break_grants()
  local kind = type_of(lock)
  if kind == 'hash' then
    local fields, mode = fields_of(lock)
    if not fields then
      return kind
    elseif mode then
      break_rw(fields, mode)
    else
      break_mutex(fields)
    end
  elseif type_of(permits) == 'zset' and (kind == 'string' or kind == 'none') then
    break_permits()
  elseif kind == 'string' then
    local token = token_of(lock, ARGV[4])
    if token then
      break_token(token)
    elseif not is_count(lock) then
      return kind
    end
  elseif kind ~= 'none' then
    return kind
  end
  return ''
end

-- A fair reader, writer or semaphore claim keeps its place even if it has no subscription (part_fair_order.lua).
local function wake_next()
  local first = redis.call('ZRANGE', wake, '0', '0')[1]
  if first and redis.call('ZSCORE', timeouts, first) then
    notify(first)
  else
    wake_first(wake)
  end
end

local function holds()
  local kind = type_of(lock)
  if kind == 'string' then
    return token_id(token_of(lock, ARGV[4]) or '') == id
  end
  local fields = kind == 'hash' and fields_of(lock)
  return fields and fields[1] and is_target(fields[1].owner)
end

if ARGV[6] == 'forget' then
  local held = holds()
  if held and KEYS[8] then
    redis.call('DEL', KEYS[8])
  end
  return replica_error(wake) or {held and 1 or 0, '', ''}
end
if belongs_to_alias(lock) then
  return {0, '', ''}
end
local data = break_grants()
if id ~= '' and removed == 0 then
  break_waiters()
end
if was_head or removed > 0 and redis.call('EXISTS', lock) == 0 then
  if not wake_queue(ARGV[5] .. channel(KEYS, 'redisson_lock__channel'), queue, timeouts, now_ms, wait) then
    wake_next()
  end
end
return removed == 0 and replica_error(wake) or {removed, data, table.concat(spared)}
