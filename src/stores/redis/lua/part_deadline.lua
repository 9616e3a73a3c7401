-- SPDX-License-Identifier: MIT
-- The start of every attempt: rejects a request that arrives after its deadline, at a replica, or with the wrong number
-- of replicas. ARGV[3] is the deadline. A blank and `awaited` of part_replicas.lua follow, unless that is ''.
local deadline, awaited = ARGV[3], ''
if string.find(deadline, ' ', 1, true) then
  deadline, awaited = string.match(deadline, '(.*) (.*)')
end
--#include part_role.lua
--#include part_replicas.lua
--#include part_clock.lua
if #now > #deadline or (#now == #deadline and now > deadline) then
  return {3, now}
end
