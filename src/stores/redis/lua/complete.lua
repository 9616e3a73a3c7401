-- SPDX-License-Identifier: MIT
-- Marks a name done if the claim holds its mutex, and releases the claim (contract 17).
--
-- KEYS     Those of the nested release, none of them left out, then the mark.
-- ARGV     Those of the nested release, none of them left out, then:
--          1 the name of the nested release
--          2 digest of the request, in hexadecimal
--          3 the claim's fence
--          4 TTL of the mark (ms)
--          5 info of the holder
--          6 result
-- Returns  1 if this claim made the mark done, now or earlier, otherwise 0.
--#include part_nested.lua
--#include part_mark.lua
local mark_key = table.remove(KEYS)
local nested, digest, claim_fence, mark_ttl, info, result = unpack(take_last(ARGV, 6))
local plain, tombstone = nested == 'release_plain', KEYS[#KEYS]

local function release()
  if plain then
    --#include release_plain.lua
  else
    --#include release_mutex.lua
  end
end

local function holds_lock()
  if redis.call('TYPE', KEYS[1]).ok ~= (plain and 'string' or 'hash') or redis.call('EXISTS', tombstone) == 1 then
    return false
  end
  if plain then
    return redis.call('GET', KEYS[1]) == ARGV[1]
  end
  return redis.call('HEXISTS', KEYS[1], ARGV[1]) == 1
end

local mark = read_mark(mark_key)
local completed = mark and mark.done and mark.owner == ARGV[1]
if completed then
  redis.call('PEXPIRE', mark_key, redis.call('PTTL', mark_key)) -- WAIT covers only the writes of its own connection
elseif holds_lock() then
  write_mark(mark_key, {done = true, tries = mark and mark.tries or 1, fence = claim_fence, digest = digest,
                        owner = ARGV[1], info = info}, result, mark_ttl)
  completed = true
end
local released = release()
if is_error(released) then
  return released
end
return completed and 1 or 0
