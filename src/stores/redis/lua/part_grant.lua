-- SPDX-License-Identifier: MIT
-- Grants a mutex that has no fair waiters, and sets `fence`. Uses the keys and arguments of attempt_mutex.lua.
local fence_key, fence_keep = KEYS[2], ARGV[5]
--#include part_fence.lua
local lock, holder, lease = KEYS[1], ARGV[1], ARGV[2]
--#include part_create_hash.lua
if ARGV[6] and ARGV[6] ~= '' then
  --#include part_sole_note.lua
  set_sole_note(KEYS[8], ARGV[1], ARGV[6], ARGV[2])
end
