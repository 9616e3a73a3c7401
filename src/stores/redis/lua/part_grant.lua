-- SPDX-License-Identifier: MIT
-- Grants a mutex that has no fair waiters, and sets `fence_value`. Uses the keys and arguments of attempt_mutex.lua.
--#include part_fence.lua
--#include part_create_hash.lua
local fence_value = fence(KEYS[2], ARGV[5], now, us)
create_lock(KEYS[1], ARGV[1], ARGV[2])
if ARGV[6] and ARGV[6] ~= '' then
  --#include part_sole_note.lua
  set_sole_note(KEYS[8], ARGV[1], ARGV[6], ARGV[2])
end
