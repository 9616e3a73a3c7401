-- SPDX-License-Identifier: MIT
-- Records in the name's mark how a claim of hf_once() has ended, and releases the claim (contracts 17 and 23).
--
-- KEYS     Those of the nested release, none of them left out, then the mark.
-- ARGV     Those of the nested release, none of them left out, then:
--          1 the name of the nested release
--          2 digest of the request, in hexadecimal
--          3 the claim's fence
--          4 TTL of the mark (ms)
--          5 info of the holder
--          6 result, or the padding of contract 33
--          7 the outcome: 'done', 'failed' or 'unused'
--          8 '1' for `unconfirmed` of part_replicas.lua
-- Returns  For 'done': 1 if this claim made the mark done, now or earlier, otherwise 0. Else as the nested release.
--#include part_role.lua
--#include part_nested.lua
--#include part_mark.lua
--#include part_holds_mutex.lua
local mark_key = table.remove(KEYS)
local nested, digest, claim_fence, mark_ttl, info, result, outcome, unconfirmed = unpack(take_last(ARGV, 8))
unconfirmed = unconfirmed == '1'
--#include part_replicas.lua
local plain, tombstone = nested == 'release_plain', KEYS[#KEYS]

local function release()
  if plain then
    --#include release_plain.lua
  else
    --#include release_mutex.lua
  end
end

local mark = read_mark(mark_key)
local own_mark = mark and mark.owner == ARGV[1]

local function complete()
  if own_mark and mark.done then
    --#include part_replicate.lua
    replicate(mark_key)
    return true
  end
  if not holds_mutex(plain, tombstone) then
    return false
  end
  local tries = (mark and mark.tries or 0) + (own_mark and 0 or 1)
  write_mark(mark_key, {done = true, tries = tries, fence = claim_fence, digest = digest, owner = ARGV[1], info = info},
             result, mark_ttl)
  return true
end

local function keep_failed_try()
  if own_mark and not mark.done and mark.info == info then
    redis.call('PEXPIRE', mark_key, mark_ttl)
  elseif own_mark and not mark.done then
    mark.info = info
    write_mark(mark_key, mark, result, mark_ttl)
  elseif not mark and holds_mutex(plain, tombstone) then
    write_mark(mark_key, {tries = 1, fence = '0', digest = digest, owner = ARGV[1], info = info}, result, mark_ttl)
  end
end

-- The mark loses its owner, so that a repeated release takes nothing back.
local function take_try_back()
  local left = redis.call('PTTL', mark_key)
  mark.tries, mark.owner = mark.tries - 1, '-'
  if mark.tries > 0 and left > 0 then
    write_mark(mark_key, mark, result, string.format('%.0f', left))
  else
    redis.call('DEL', mark_key)
  end
end

local completed = outcome == 'done' and complete()
if outcome == 'failed' then
  keep_failed_try()
elseif outcome == 'unused' and own_mark and not mark.done then
  take_try_back()
end
local released = release()
if outcome ~= 'done' or is_error(released) then
  return released
end
return completed and 1 or 0
