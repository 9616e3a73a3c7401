-- SPDX-License-Identifier: MIT
-- The start of every attempt: rejects a request that arrives after its deadline.
--#include part_clock.lua
if us > ARGV[3] + 0 then
  return {3, us}
end
