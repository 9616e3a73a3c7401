-- SPDX-License-Identifier: MIT
-- An attempt of hf_once(). It runs the mutex's attempt unless the name's mark answers it (contracts 15, 16 and 22).
--
-- KEYS     Those of the nested attempt, then the mark.
-- ARGV     Those of the nested attempt, none of them left out, then:
--          1 the name of the nested attempt
--          2 Redisson's channel
--          3 digest of the request, in hexadecimal
--          4 the most tries, or '0'
--          5 TTL of the mark of a try (ms), or '0' if tries are not counted
--          6 info of the holder
--          7 '1' if WAIT follows
-- Returns  {5, the mark as in describe_mark(), its digest, its result}, or else the reply of the nested attempt.
--          A counted grant is {1, lease, fence, tries}.
--#include part_nested.lua
--#include part_mark.lua
local mark_key = table.remove(KEYS)
local nested, channel, digest, max_tries, mark_ttl, info, confirms = unpack(take_last(ARGV, 7))

local function attempt()
  if nested == 'attempt_plain' then
    --#include attempt_plain.lua
  elseif nested == 'attempt_fair' then
    --#include attempt_fair.lua
  else
    --#include attempt_mutex.lua
  end
end

local function release()
  if nested == 'attempt_plain' then
    local KEYS, ARGV = {KEYS[1], KEYS[4]}, {ARGV[1], ARGV[7]}
    --#include release_plain.lua
  else
    local KEYS, ARGV = {KEYS[1], KEYS[4], KEYS[5], KEYS[6]}, {ARGV[1], channel, ARGV[7]}
    --#include release_mutex.lua
  end
end

-- A claim with a tombstone was released before, and min_hold_ms may still keep its grant.
local function answer_with(mark)
  local unconfirmed = string.sub(ARGV[3], -1) ~= '*'
  --#include part_role.lua
  --#include part_replicas.lua
  local released = redis.call('EXISTS', KEYS[3]) == 0 and release()
  if is_error(released) then
    return released
  end
  if confirms == '1' then
    --#include part_replicate.lua
    replicate(mark_key)
  end
  local result = mark.digest == digest and redis.call('GETRANGE', mark_key, mark.result_at, '-1') or ''
  return {5, describe_mark(mark_key, mark), mark.digest, result}
end

-- Runs the commands of a completion without effect. If an ACL denies one, the attempt fails before the work is done.
local function check_rights(mark)
  --#include part_holds_mutex.lua
  holds_mutex(nested == 'attempt_plain', KEYS[3])
  redis.call('SET', mark_key, '', 'PX', '1', mark and 'NX' or 'XX')
end

local function with_tries(grant, tries)
  return type(grant) == 'string' and {1, tonumber(ARGV[2]), grant, tries} or {1, grant[2], grant[3], tries}
end

local mark = read_mark(mark_key)
if mark and (mark.done or mark.digest ~= digest) then
  return answer_with(mark)
end
local reply = attempt()
local granted = type(reply) == 'string' or reply[1] == 1
if not granted then
  return reply
elseif mark and mark.owner == ARGV[1] then
  return with_tries(reply, mark.tries)
end
local tries = mark and mark.tries or 0
if max_tries ~= '0' and tries >= tonumber(max_tries) then
  return answer_with(mark)
end
check_rights(mark)
if mark_ttl == '0' then
  return reply
end
local TRIES_SHOWN_MAX = 1000 -- contract 33
local padding = tonumber(max_tries) <= TRIES_SHOWN_MAX and string.rep(' ', tonumber(max_tries)) or ''
mark = {tries = tries + 1, fence = '0', digest = digest, owner = ARGV[1], info = info}
write_mark(mark_key, mark, padding, mark_ttl)
return with_tries(reply, mark.tries)
