-- SPDX-License-Identifier: MIT
-- Grants several mutexes if all are free and none has a waiter (contract 36). Otherwise it changes nothing.
--
-- KEYS     For each member: its lock, the claim's tombstone, its wake list and its fair queue. Then for each member:
--          its last fence and the notes of its holders.
-- ARGV     1 TTL of the fences, as ARGV[5] of attempt_mutex.lua
--          2 the number of members
--          3 as in attempt_mutex.lua
--          Then for each member: its owner, its lease (ms), and its note or ''.
-- Returns  {1, the fence of each member}  granted, now or by an earlier copy of this request
--          {0}                            refused
--          {3, server time in us}         the request arrived after its deadline
--          {4}                            an earlier copy was granted, and some members have been released or broken
-- luacheck: read globals fence regrant
local all_keys, all_args, redis = KEYS, ARGV, redis
--#include part_deadline.lua
local count = tonumber(all_args[2])

-- Sets the member's keys and arguments at their places in attempt_mutex.lua.
local KEYS, ARGV = {}, {[5] = all_args[1]}
local function choose(i)
  KEYS[1], KEYS[3] = all_keys[4 * i - 3], all_keys[4 * i - 2]
  KEYS[2], KEYS[8] = all_keys[4 * count + 2 * i - 1], all_keys[4 * count + 2 * i]
  ARGV[1], ARGV[2], ARGV[6] = all_args[3 * i + 1], all_args[3 * i + 2], all_args[3 * i + 3]
end

local reply = {1}
if redis.call('EXISTS', unpack(all_keys, 1, 4 * count)) == 0 then
  for i = 1, count do
    choose(i)
    --#include part_grant.lua
    reply[i + 1] = fence
  end
  return reply
end

local held = 0
for i = 1, count do
  choose(i)
  if redis.pcall('HEXISTS', KEYS[1], ARGV[1]) == 1 and redis.call('EXISTS', KEYS[3]) == 0 then
    held = held + 1
  end
end
if held < count then
  return {held == 0 and 0 or 4}
end
--#include part_common.lua
--#include part_regrant.lua
for i = 1, count do
  choose(i)
  reply[i + 1] = regrant(KEYS[8], ARGV[5])[3]
end
return reply
