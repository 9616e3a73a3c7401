-- SPDX-License-Identifier: MIT
-- Lists the holders and waiters of some names. Changes nothing.
--
-- KEYS     For "shape", the lock keys. For "show", seven keys per name, as listed in part_inspect.lua.
-- ARGV     1 "shape" or "show"
--          2 which strings count as plain locks; see token_of()
--          3 and following: the keys, instead of KEYS, if they span several cluster slots. A key that has moved to
--            another node is reported as absent.
--
-- "shape" returns, for each key, 1 if it may be a lock and 0 if it is other data.
--
-- "show" first returns {uuid, client info, ...} for the Holdfast clients that it found. One element per name follows.
-- If the reply grows too large, it ends early, but has at least one name. Each element is an array of:
--   shape     "none", "data", "mutex", "rw", "permits" or "token"
--   left_ms   TTL of the lock key; -1 if it has none
--   fence     the last fence, as a string
--   total     free plus held permits
--   grants    a flat list of: owner, id, "x" (exclusive) or "s" (shared) or the weight, left_ms, fence, note.
--             The owner of a foreign permit is "". The id is "" if the owner contains it.
--             For the shape "token", the list is: token, id, note.
--   queue     the unexpired fair waiters in order, as a flat list of: owner, id, left_ms, note
--   wake      the wake list in order, without dead clients, as a flat list of: owner, id, suffix of the entry,
--             join or expiry time (us), left_ms
--   foreign   a lower bound of the foreign subscribers of Redisson's channel

--#include part_role.lua
--#include part_inspect.lua

local MAX_INFO = 1024 -- bytes; longer client info and notes are ignored
local INFO_SHOWN = 320 -- bytes of them that are returned
local MAX_REPLY = 60000 -- elements; the remaining names are left for the next call

local clients, met = {}, {}

-- Returns id_of(owner), and adds the info of the owner's client to `clients`.
local function claim_of(owner)
  local uuid = owner:sub(1, 36)
  if not met[uuid] and uuid:sub(15, 15) == '8' then
    met[uuid] = true
    local key = 'holdfast_client:' .. uuid
    local size = redis.pcall('STRLEN', key)
    if type(size) == 'number' and size > 0 and size <= MAX_INFO then
      clients[#clients + 1] = uuid
      clients[#clients + 1] = redis.call('GET', key):sub(1, INFO_SHOWN)
    end
  end
  return id_of(owner)
end

-- Returns the note of one claim, or ''.
local function note_of(keys, field)
  local size = redis.pcall('HSTRLEN', keys[7], field)
  return type(size) == 'number' and size <= MAX_INFO and
      (redis.call('HGET', keys[7], field) or ''):sub(1, INFO_SHOWN) or ''
end

local function shape(key)
  local kind = type_of(key)
  if kind == 'hash' then
    return fields_of(key) and 1 or 0
  end
  if key:find('^holdfast_') and not key:find('^holdfast_name:') then
    return 0
  end
  return kind == 'string' and token_of(key, ARGV[2]) and 1 or 0
end

local function grants_of_hash(keys, fields, mode, left, fence)
  local grants, key_prefix = {}, keys[5]:sub(1, -#'timeout' - 1)
  for _, field in ipairs(fields) do
    local ttl, mark, its_fence = left, 'x', fence
    if mode and not field.write then
      ttl, mark, its_fence = reader_left(key_prefix, field.owner, field.count), 's', ''
      if ttl then
        its_fence = redis.call('GET', key_prefix .. field.owner .. ':rwlock_timeout:1') or ''
      end
    end
    if ttl then
      local note = note_of(keys, field.owner)
      for _, value in ipairs({field.owner, claim_of(field.owner), mark, ttl, its_fence, note}) do
        grants[#grants + 1] = value
      end
    end
  end
  return grants
end

local function grants_of_permits(keys, claims)
  local grants = {}
  for _, claim in ipairs(claims) do
    local left = claim.score >= NEVER_MS and -1 or claim.score - now_ms
    local owner, fence, note = note_of(keys, claim.id:sub(1, 12)):match('^(%S+) (%d+) (.*)$')
    if owner then
      claim_of(owner)
    end
    for _, value in ipairs({owner or '', hex(claim.id), claim.weight, left, fence or '', note or ''}) do
      grants[#grants + 1] = value
    end
  end
  return grants
end

local function queue_of(keys)
  local queue = {}
  if type_of(keys[3]) ~= 'list' or type_of(keys[4]) ~= 'zset' then
    return queue
  end
  for _, owner in ipairs(redis.call('LRANGE', keys[3], 0, MAX_ENTRIES - 1)) do
    local score = tonumber(redis.call('ZSCORE', keys[4], owner) or now_ms)
    if split(owner) and score > now_ms then
      for _, value in ipairs({owner, claim_of(owner), score - now_ms, note_of(keys, owner)}) do
        queue[#queue + 1] = value
      end
    end
  end
  return queue
end

-- Returns the number of subscribers of a channel, or nil if the server denies PUBSUB.
local function subscribers(name)
  local reply = redis.pcall('PUBSUB', 'NUMSUB', name)
  return reply[2]
end

-- Only the user of a cluster needs this right. Asking for it first leaves no entry in the ACL log.
local function shard_subscribers(name)
  local can_tell, allowed = pcall(redis.acl_check_cmd, 'PUBSUB', 'SHARDNUMSUB', name)
  return can_tell and allowed and redis.pcall('PUBSUB', 'SHARDNUMSUB', name)[2] or 0
end

-- Returns the wake list as {member, score, fair}, where `fair` is the other score of a fair waiter
-- (part_fair_order.lua). Fair waiters for permits come first.
local function waiters_of(keys)
  local all, waiters = redis.call('ZRANGE', keys[6], 0, MAX_ENTRIES - 1, 'WITHSCORES'), {}
  local has_fair = type_of(keys[4]) == 'zset'
  for i = 1, #all, 2 do
    local fair = has_fair and redis.call('ZSCORE', keys[4], all[i])
    local arrival = fair and all[i]:match(':%d+:%d+$') and tonumber(fair) or math.huge
    waiters[#waiters + 1] = {member = all[i], score = all[i + 1], fair = fair, arrival = arrival, index = i}
  end
  table.sort(waiters, function(a, b) return a.arrival < b.arrival or a.arrival == b.arrival and a.index < b.index end)
  return waiters
end

local function wake_of(keys, timed)
  local wake, alive = {}, {}
  if type_of(keys[6]) ~= 'zset' then
    return wake
  end
  local list_ttl = redis.call('PTTL', keys[6])
  for _, waiter in ipairs(waiters_of(keys)) do
    local owner, rest = split(waiter.member)
    local uuid = waiter.member:sub(1, 36)
    if owner and alive[uuid] == nil then
      alive[uuid] = subscribers('holdfast_news:' .. uuid) ~= 0
    end
    local expiry = owner and (timed or rest:match('^:%d')) and waiter.score or waiter.fair
    local left = expiry and math.floor((tonumber(expiry) - now_us) / 1000) or list_ttl
    if owner and (alive[uuid] or waiter.fair) and not (expiry and left <= 0) then
      for _, value in ipairs({owner, claim_of(owner), rest, waiter.score, left}) do
        wake[#wake + 1] = value
      end
    end
  end
  return wake
end

-- Counts the subscribers of Redisson's channel that cannot be Holdfast clients. A Holdfast client that has just
-- acquired may still be subscribed. On a mutex, only the first Holdfast waiter subscribes, and only behind a foreign
-- holder.
local function foreign_subscribers(name, lock_type, grants, wake)
  local own_count, counted = 0, {}
  if lock_type == 'mutex' then
    own_count = #wake > 0 and grants[2] ~= '' and 1 or 0
  else
    own_count = #grants / 6
    for i = 1, #wake, 5 do
      local uuid = wake[i]:sub(1, 36)
      own_count = own_count + (counted[uuid] and 0 or 1)
      counted[uuid] = true
    end
  end
  local shard = shard_subscribers(name) -- in a cluster, Holdfast subscribes both ways
  return math.max(math.max(subscribers(name) or 0, shard) - own_count, 0)
end

local function text_of(key)
  return type_of(key) == 'string' and redis.call('STRLEN', key) <= 20 and redis.call('GET', key) or ''
end

local function show(keys)
  if belongs_to_alias(keys[1]) then
    return {'none', -2, '', 0, {}, {}, {}, 0}
  end
  local kind, left, fence = type_of(keys[1]), redis.call('PTTL', keys[1]), text_of(keys[2])
  local lock_type, total, grants, prefix = 'none', 0, {}, 'redisson_lock__channel'
  if kind == 'hash' then
    local fields, mode = fields_of(keys[1])
    lock_type = not fields and 'data' or mode and 'rw' or 'mutex'
    grants = fields and grants_of_hash(keys, fields, mode, left, fence) or {}
    prefix = mode and 'redisson_rwlock' or prefix
  elseif type_of(keys[5]) == 'zset' and (kind == 'string' or kind == 'none') then
    lock_type, prefix = 'permits', 'redisson_sc'
    total = (tonumber(text_of(keys[1])) or 0) + redis.call('ZCARD', keys[5])
    grants = grants_of_permits(keys, permits_of(keys[5]))
  elseif kind == 'string' then
    local token = token_of(keys[1], ARGV[2])
    lock_type, grants = token and 'token' or 'data',
        token and {token, token_id(token), note_of(keys, token:sub(10))} or {}
    if token and token:find('^holdfast:') then
      claim_of(token:sub(10))
    end
  elseif kind ~= 'none' then
    lock_type = 'data'
  end
  local wake = wake_of(keys, lock_type == 'permits')
  return {lock_type, left, fence, total, grants, queue_of(keys), wake,
    foreign_subscribers(channel(keys, prefix), lock_type, grants, wake)}
end

local keys, inspect = KEYS, function(fn, ...) return fn(...) end
if #KEYS == 0 then
  keys = {}
  for i = 3, #ARGV do
    keys[i - 2] = ARGV[i]
  end
  inspect = function(fn, ...)
    local ok, reply = pcall(fn, ...)
    return ok and reply or fn == shape and 0 or {'none', -2, '', 0, {}, {}, {}, 0}
  end
end
local reply = {}
if ARGV[1] == 'shape' then
  for i, key in ipairs(keys) do
    reply[i] = inspect(shape, key)
  end
else
  reply[1] = clients
  local elements = 0
  for i = 1, #keys, 7 do
    local name = inspect(show, {unpack(keys, i, i + 6)})
    reply[#reply + 1] = name
    elements = elements + #name[5] + #name[6] + #name[7]
    if elements + #clients > MAX_REPLY then
      break
    end
  end
end
return reply
