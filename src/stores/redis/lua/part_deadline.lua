-- SPDX-License-Identifier: MIT
-- The start of every attempt: rejects a request that arrives after its deadline, at a replica, or without the WAIT
-- that it needs. ARGV[3] is the deadline. A '*' follows unless `unconfirmed` of part_replicas.lua is true.
local unconfirmed = string.byte(ARGV[3], -1) ~= 42
local deadline = unconfirmed and ARGV[3] or string.sub(ARGV[3], 1, -2)
--#include part_role.lua
--#include part_replicas.lua
--#include part_clock.lua
if #now > #deadline or (#now == #deadline and now > deadline) then
  return {3, now}
end
