-- SPDX-License-Identifier: MIT
-- The end of part_fence.lua for a name that had no fence. Adds its key to the recent ones, and now and then deletes the
-- oldest of those. The floor is raised to their highest fence first, and a name without a fence starts above the floor.
--
-- The recent keys stay so that a name in steady use needs none of this. So does a fence that is ahead of the clock.
--
-- Errors are ignored: a key that is not deleted here expires after its day.
-- luacheck: read globals now fence_key floor FLOOR RECENT DEFAULT_KEEP SHORT_KEEP
local RECENT_COUNT, BATCH = 500, 50
local added = redis.pcall('ZADD', RECENT, now, fence_key)
local count = added == 1 and redis.pcall('ZCARD', RECENT)
if type(added) == 'table' then -- a server before 7.0 cannot be asked about its ACL
  redis.pcall('PEXPIRE', fence_key, SHORT_KEEP)
elseif type(count) == 'number' and count % BATCH == 1 then
  -- Deletes the keys of a semaphore that Holdfast has created, if all its permits are free and nobody waits.
  local function delete_idle_semaphore(lock, name)
    local holders = 'holdfast_holders:' .. name
    local limit = redis.call('HGET', holders, 'limit')
    return limit and redis.pcall('GET', lock) == limit and redis.call('PTTL', lock) >= 0 and
        redis.call('EXISTS', name .. ':timeout', 'holdfast_wake:' .. name) == 0 and redis.call('DEL', lock, holders)
  end

  -- The names N and {N} have the same key for their fences.
  local function is_in_use(key)
    local name = string.match(key, ':(.*)')
    local bare = string.match(name, '^{(.*)}$') or name
    if redis.call('EXISTS', name, bare) == 0 then
      return false
    end
    return not delete_idle_semaphore(redis.call('EXISTS', name) == 1 and name or bare, name)
  end

  -- Returns the keys that were last used before `before_us`, and the new floor. Keys in use become recent again.
  local function choose_idle(keys, before_us)
    local idle, new_floor = {}, tonumber(floor) or 0
    for _, key in ipairs(keys) do
      local value = tonumber(redis.pcall('GET', key))
      if value and (value > before_us or is_in_use(key)) then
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
