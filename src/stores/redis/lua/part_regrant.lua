-- SPDX-License-Identifier: MIT
-- Replies to an attempt whose claim already holds the mutex: it was repeated, or a release has handed the lock over.
-- Uses the first keys and arguments of attempt_mutex.lua.
--#include part_extend_notes.lua
local function regrant(holders)
  local left = extend_ttl(KEYS[1], ARGV[2])
  extend_notes(holders, ARGV[2])
  return {1, math.max(left, tonumber(ARGV[2])), tonumber(redis.call('GET', KEYS[2]) or 0)}
end
