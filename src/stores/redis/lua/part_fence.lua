-- SPDX-License-Identifier: MIT
-- Stores the next fence in `fence_key`, and as text in `fence`. It is above the last one and at least `now`. The
-- key lives `fence_keep` ms after its last use, but a key without a TTL (Redisson's) gets none. If `fence_keep` is '0',
-- the fence is Redisson's counter, which starts at 1 and never expires. If it is nil or '', the key lives for a day,
-- unless part_forget_fences.lua removes it earlier.
--
-- This is the first write of a grant, so a server that is out of memory rejects the attempt here.
--
-- One command usually suffices, because a default TTL is refreshed only by the first grant in every 100 seconds.
local DEFAULT_KEEP, SHORT_KEEP = '86400000', '600000'
local may_forget = not fence_keep or fence_keep == ''
fence_keep = not may_forget and fence_keep or DEFAULT_KEEP
local fence = now
local replaced = fence_keep ~= '0' and redis.pcall('SET', fence_key, now, 'XX', 'KEEPTTL', 'GET')
local has_risen = replaced and #replaced == #now and replaced < now
local is_default = fence_keep == DEFAULT_KEEP or fence_keep == SHORT_KEEP
if not (has_risen and is_default and replaced > string.sub(now, 1, -9)) then
  -- Lua numbers are not exact above this bound, so the fence might not increase.
  local function checked(number)
    return number and number <= 9e15 and number or error('wrong kind of value in the key of the fence')
  end

  if fence_keep == '0' then
    local count = checked(redis.call('INCR', fence_key))
    if count > 1e12 then
      redis.call('PERSIST', fence_key)
    end
    fence = string.format('%.0f', count)
  else
    local last = replaced
    if type(replaced) == 'table' then -- a server before 6.2 lacks those options
      last = redis.call('GET', fence_key)
    elseif replaced and not (has_risen and tonumber(replaced)) then
      redis.call('SET', fence_key, replaced, 'KEEPTTL') -- the script may fail before it writes a higher fence
    end

    -- Every client must be able to read the floor, so its key has a prefix that even the narrowest ACL allows. A
    -- cluster, whose notes begin with the byte 1, has no floor.
    local FLOOR = 'holdfast_client:fence'
    local floor = not last and string.byte(ARGV[6] or '') ~= 1 and redis.pcall('GET', FLOOR)
    local highest = last or type(floor) == 'string' and floor
    if highest and checked(tonumber(highest)) >= tonumber(now) then
      fence = string.format('%.0f', highest + 1)
    end

    -- A key that cannot be forgotten expires early instead. That is so if an ACL denies the set of recent fences, and
    -- on a node of a cluster, where the floor is in another slot.
    local RECENT = 'holdfast_fence:recent'
    if may_forget and (type(floor) == 'table' or
        redis.acl_check_cmd and not redis.acl_check_cmd('ZADD', RECENT, now, fence_key)) then
      may_forget, fence_keep = false, SHORT_KEEP
    end
    local left = last and redis.call('PTTL', fence_key) or 0
    if left == -1 then
      redis.call('SET', fence_key, fence)
    else
      redis.call('SET', fence_key, fence, 'PX', left > tonumber(fence_keep) and left or fence_keep)
    end
    if may_forget and not last then
      --#include part_forget_fences.lua
    end
  end
end
