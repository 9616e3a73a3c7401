-- SPDX-License-Identifier: MIT
-- Runs release_mutex.lua for several claims.
--
-- KEYS     For each claim, the first four of that script.
-- ARGV     For each claim, the first three of that script. The third is '' if that script would leave it out.
-- Returns  A list of that script's replies, or its first error.
-- luacheck: ignore 241/KEYS 241/ARGV
local all_keys, all_args = KEYS, ARGV
local KEYS, ARGV = {}, {}

local function release()
  --#include release_mutex.lua
end

local replies = {}
for i = 1, #all_args / 3 do
  KEYS[1], KEYS[2], KEYS[3], KEYS[4] = unpack(all_keys, 4 * i - 3, 4 * i)
  ARGV[1], ARGV[2], ARGV[3] = all_args[3 * i - 2], all_args[3 * i - 1], all_args[3 * i] ~= '' and all_args[3 * i] or nil
  replies[i] = release()
  if type(replies[i]) == 'table' then
    return replies[i]
  end
end
return replies
