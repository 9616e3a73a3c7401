-- SPDX-License-Identifier: MIT
-- Read-only helpers of list.lua and break.lua. They recognise the locks of any library by the shape of their keys.
-- Other programs may have written these keys, so every loop over their content is bounded.
--
-- KEYS     1 lock
--          2 last fence
--          3 fair queue
--          4 scores of the fair queue
--          5 held permits
--          6 wake list
--          7 notes of the holders

local MAX_ENTRIES = 10000 -- a larger hash is not a lock; a larger queue or sorted set is truncated
local MAX_REENTRIES = 100 -- per reader
local NEVER_MS = 922337203685477 -- Redisson's score for a permit that never expires

local x4 = '%x%x%x%x'
local UUID = '^' .. x4 .. x4 .. '%-' .. x4 .. '%-' .. x4 .. '%-' .. x4 .. '%-' .. x4 .. x4 .. x4 .. '$'

local time = redis.call('TIME')
local now_us = time[1] * 1000000 + time[2]
local now_ms = math.floor(now_us / 1000)

-- Splits an entry into its owner, "<uuid>:<decimal>", and a suffix (":write" or a number of permits). Returns nil if it
-- has no owner.
local function split(member)
  if not member:sub(1, 36):match(UUID) then
    return nil
  end
  local decimal, rest = member:match('^:(%-?%d+)(.*)$', 37)
  if not decimal then
    return nil
  end
  return member:sub(1, 36) .. ':' .. decimal, rest
end

-- Returns the id by which a foreign claim is listed and broken: a digest of its owner. Returns '' for a Holdfast owner,
-- from which the caller reads the claim's id.
local function id_of(owner)
  if owner:sub(15, 15) == '8' and owner:match('^:%d+$', 37) and #owner == 77 then
    return ''
  end
  return redis.sha1hex(owner):sub(1, 32)
end

local function type_of(key)
  return redis.call('TYPE', key).ok
end

-- The names N and {N} share all keys except the lock key. Returns true if the shared keys belong to the other name.
local function belongs_to_alias(key)
  local alias = key:match('^{([^{}]+)}$') or not key:find('{', 1, true) and '{' .. key .. '}'
  return alias and redis.pcall('EXISTS', key) == 0 and redis.pcall('EXISTS', alias) == 1
end

-- Returns the longest TTL of a reader's lease keys in ms: -1 if one has no TTL, nil if all have expired.
local function reader_left(key_prefix, owner, count)
  local left
  for i = math.min(count, MAX_REENTRIES), 1, -1 do
    local ms = redis.call('PTTL', key_prefix .. owner .. ':rwlock_timeout:' .. i)
    if ms == -1 then
      return -1
    end
    if ms >= 0 and (not left or ms > left) then
      left = ms
    end
  end
  return left
end

-- Returns the fields {owner, write, count} and the mode of a mutex or read-write lock, or nil if the hash is not a
-- lock.
local function fields_of(key)
  local size = redis.call('HLEN', key)
  if size == 0 or size > MAX_ENTRIES then
    return nil
  end
  local all, fields, mode = redis.call('HGETALL', key), {}, nil
  for i = 1, #all, 2 do
    if all[i] == 'mode' then
      mode = all[i + 1]
    else
      local owner, rest = split(all[i])
      if not owner or not (rest == '' or rest == ':write') or not all[i + 1]:match('^%d+$') then
        return nil
      end
      fields[#fields + 1] = {owner = owner, write = rest ~= '', count = tonumber(all[i + 1])}
    end
  end
  if mode ~= nil and mode ~= 'read' and mode ~= 'write' then
    return nil
  end
  for _, field in ipairs(fields) do
    if field.write and mode ~= 'write' then
      return nil
    end
  end
  return fields, mode
end

-- Returns the held permits, grouped by claim as {id, weight, score, members}. The permits of one claim have the same
-- expiry time and consecutive values in their last four bytes.
local function permits_of(key)
  local all = redis.call('ZRANGEBYSCORE', key, '(' .. now_ms, '+inf', 'WITHSCORES', 'LIMIT', 0, MAX_ENTRIES)
  local groups, found = {}, {}
  for i = 1, #all, 2 do
    local member, score = all[i], all[i + 1]
    if #member == 16 then
      local group = score .. member:sub(1, 12)
      groups[group] = groups[group] or {}
      groups[group][struct.unpack('>I4', member:sub(13))] = true
      found[#found + 1] = {group = group, member = member, score = tonumber(score)}
    end
  end
  local claims = {}
  for _, permit in ipairs(found) do
    local group, index = groups[permit.group], struct.unpack('>I4', permit.member:sub(13))
    if not group[(index - 1) % 4294967296] then
      local members = {}
      while group[index] and #members < MAX_ENTRIES do
        members[#members + 1] = permit.member:sub(1, 12) .. struct.pack('>I4', index)
        index = (index + 1) % 4294967296
      end
      claims[#claims + 1] = {id = permit.member, weight = #members, score = permit.score, members = members}
    end
  end
  return claims
end

-- Returns one of Redisson's channels for the name. It is the key of the fair queue with another prefix.
local function channel(keys, prefix)
  return prefix .. keys[3]:sub(#'redisson_lock_queue' + 1)
end

local function hex(bytes)
  return (bytes:gsub('.', function(c) return string.format('%02x', c:byte()) end))
end

local MAX_TOKEN = 512 -- bytes; a longer string is not a plain lock

-- Returns true for Holdfast's tokens and the random tokens of other libraries: 16 or 20 bytes in hexadecimal, a UUID,
-- or 16 bytes in base64. With `plain` (layout=plain), any word of 16 to 128 characters counts.
local function is_token(value, plain)
  if value:match('^holdfast:') and value:sub(10, 45):match(UUID) then
    return true
  end
  if plain then
    return #value >= 16 and #value <= 128 and value:match('^[%w+/=_:.%-]+$') ~= nil
  end
  if #value == 32 or #value == 40 then
    return value:match('^%x+$') ~= nil
  end
  return value:match(UUID) ~= nil or (#value == 22 or #value == 24) and value:match('^[%w+/_%-]+=?=?$') ~= nil
end

-- A fence of either layout looks like a random token, so it must be excluded by its key.
local function is_fence(key)
  return key:find('^redisson_lock_token:') or key:find('^holdfast_fence:')
end

-- Returns the token of a plain lock, or nil. If `how` is "" or "plain", the key needs a TTL and must pass is_token().
-- If it is "any" (the caller named this key), either is enough, because redis-py can create locks without a TTL.
local function token_of(key, how)
  local persistent = redis.call('PTTL', key) < 0
  if is_fence(key) or persistent and how ~= 'any' or redis.call('STRLEN', key) > MAX_TOKEN then
    return nil
  end
  local value = redis.call('GET', key)
  return value and (how == 'any' and not persistent or is_token(value, how == 'plain')) and value or nil
end

-- Returns the claim's id from a Holdfast token, "holdfast:<uuid>:<id>", or a digest of a foreign token.
local function token_id(token)
  local id = token:match('^holdfast:.*:(%x+)$')
  return id and #id == 32 and #token == 78 and token:sub(10, 45):match(UUID) and id or redis.sha1hex(token):sub(1, 32)
end
