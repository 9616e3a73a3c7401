-- SPDX-License-Identifier: MIT
-- The mark of hf_once() is one string, so that one command writes it with its TTL:
--   <1 if done, else 0> <tries> <fence> <time in ms> <digest> <length of the info> <owner or token>\n<info><result>
-- The info describes the holder, like the client info.
local MARK_HEAD = '511' -- the offset by which the info has ended

-- Returns the mark without its result, or nil.
local function read_mark(key)
  local head = redis.call('GETRANGE', key, '0', MARK_HEAD)
  if head == '' then
    return nil
  end
  local done, tries, fence, since, digest, length, owner, at =
      string.match(head, '^([01]) (%d+) (%d+) (%d+) (%x+) (%d+) (%S+)\n()')
  if not done then
    error('wrong kind of value in the key of the mark')
  end
  return {done = done == '1', tries = tonumber(tries), fence = fence, since = since, digest = digest, owner = owner,
          info = string.sub(head, at, at + length - 1), result_at = at + length - 1}
end

local function write_mark(key, mark, result, ttl)
  --#include part_clock.lua
  local head = string.format('%d %.0f %s %.0f %s %d %s\n', mark.done and 1 or 0, mark.tries, mark.fence,
                             math.floor(now / 1000), mark.digest, #mark.info, mark.owner)
  redis.pcall('HDEL', key, '') -- no-op: Redis skips its OOM check once a script has written
  redis.call('SET', key, head .. mark.info .. result, 'PX', ttl)
end

-- Returns the mark as a reply: {done, tries, fence, time, remaining ms, length of the result, info}.
local function describe_mark(key, mark)
  return {mark.done and 1 or 0, mark.tries, mark.fence, mark.since, redis.call('PTTL', key),
          redis.call('STRLEN', key) - mark.result_at, mark.info}
end
