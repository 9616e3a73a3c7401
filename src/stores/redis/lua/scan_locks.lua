-- SPDX-License-Identifier: MIT
-- One SCAN for keys that may belong to locks. Changes nothing. Each `once` leaves a mark and a fence, whose keys would
-- otherwise be most of the reply.
--
-- ARGV     The arguments of SCAN.
-- Returns  The reply of SCAN, without those keys.
--#include part_role.lua
local page = redis.pcall('SCAN', unpack(ARGV))
if page.err then
  return page
end
local kept, find = {}, string.find
for _, key in ipairs(page[2]) do
  if not (find(key, '^holdfast_mark:') or find(key, '^redisson_lock_token:{') or find(key, '^holdfast_fence:{')) then
    kept[#kept + 1] = key
  end
end
return {page[1], kept}
