-- SPDX-License-Identifier: MIT
-- The end of part_fence.lua for a name that had no fence. Adds its key to the recent ones, and now and then deletes the
-- oldest of those. The floor is raised to their highest fence first, and a name without a fence starts above the floor.
--
-- Clients up to 0.6 do not read the floor. So the keys that they create stay, as does a fence that is ahead of the
-- clock. A shorter TTL would not do, because they write a new fence without extending the TTL.
--
-- Errors are ignored: a key that is not deleted here expires after its day.
-- luacheck: read globals now fence_key floor FLOOR DEFAULT_KEEP
local RECENT, RECENT_COUNT, BATCH = 'holdfast_fence:recent', 500, 50
local may_add = not redis.acl_check_cmd or redis.acl_check_cmd('ZADD', RECENT, now, fence_key) -- spares the ACL LOG
local count = may_add and redis.pcall('ZADD', RECENT, now, fence_key) == 1 and redis.pcall('ZCARD', RECENT)
if type(count) == 'number' and count % BATCH == 1 then
  -- The names N and {N} have the same key for their fences.
  local function is_held(key)
    local name = string.match(key, ':(.*)')
    return redis.call('EXISTS', name, string.match(name, '^{(.*)}$') or name) > 0
  end

  -- Returns the keys that were last used before `before_us`, and the new floor. Keys in use become recent again.
  local function choose_idle(keys, before_us)
    local idle, new_floor = {}, tonumber(floor) or 0
    for _, key in ipairs(keys) do
      local value = tonumber(redis.pcall('GET', key))
      if value and (value > before_us or is_held(key)) then
        redis.call('ZADD', RECENT, now, key)
      elseif value and redis.call('PTTL', key) >= 0 then -- fence=redisson removes the TTL
        idle[#idle + 1], new_floor = key, math.max(new_floor, value)
      end
    end
    return idle, new_floor
  end

  local function forget_oldest()
    local first_recent = redis.call('ZRANGE', RECENT, -RECENT_COUNT, -RECENT_COUNT, 'WITHSCORES')
    local oldest = redis.call('ZRANGE', RECENT, 0, math.min(count - RECENT_COUNT, 4 * BATCH) - 1)
    redis.call('ZREM', RECENT, unpack(oldest))
    local idle, new_floor = choose_idle(oldest, math.min(tonumber(first_recent[2]), now - 1))
    if #idle > 0 then
      redis.call('SET', FLOOR, string.format('%.0f', new_floor), 'PX', DEFAULT_KEEP)
      redis.call('DEL', unpack(idle))
    end
  end

  redis.pcall('PEXPIRE', RECENT, DEFAULT_KEEP)
  if count > RECENT_COUNT + BATCH then
    pcall(forget_oldest)
  end
end
