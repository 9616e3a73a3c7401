-- SPDX-License-Identifier: MIT
-- Detaches a grant from its client, or looks a detached grant up (contracts 19 and 20). The client info expires soon
-- after its client, so a detach copies it into the grant's note, with a last line "detached".
--
-- KEYS     Those of the nested renewal. The last one has the notes of the holders.
-- ARGV     Those of the nested renewal, then:
--          1 the name of the nested renewal
--          2 the client info, or '' to leave the note as it is
--          3 '1' for a renewal that WAIT follows
--          4 '1' for `unconfirmed` of part_replicas.lua
-- Returns  The remaining lease (ms), or 0 if the grant has ended.
--#include part_nested.lua
local nested, info, confirms, unconfirmed = unpack(take_last(ARGV, 4))
unconfirmed = unconfirmed == '1'
--#include part_role.lua
--#include part_replicas.lua
local holders = KEYS[#KEYS]

local function renew()
  if nested == 'renew_plain' then
    --#include renew_plain.lua
  elseif nested == 'renew_rw' then
    --#include renew_rw.lua
  elseif nested == 'renew_permits' then
    --#include renew_permits.lua
  else
    --#include renew_mutex.lua
  end
end

-- Returns the remaining lease, and the grant's field among the notes.
local function find_grant()
  if nested == 'renew_permits' then
    --#include part_clock.lua
    return redis.call('ZSCORE', KEYS[2], ARGV[3]) - math.ceil(now / 1000), string.sub(ARGV[3], 1, 12)
  end
  local reads = nested == 'renew_rw' and redis.call('HEXISTS', KEYS[1], ARGV[1]) == 1
  return redis.call('PTTL', KEYS[reads and 3 or 1]), nested == 'renew_plain' and string.sub(ARGV[1], 10) or ARGV[1]
end

local function detached_note(note)
  if string.byte(note) == 1 then
    info = string.sub(note, 2)
  elseif note ~= '' then
    info = string.match(info, '^.*\n') .. note
  end
  return '\1' .. (string.match(info, '^.-\n.-\n.-\n[^\n]*') or '\n\n\n') .. '\ndetached'
end

local renewed = renew()
if is_error(renewed) then
  return renewed
elseif renewed == 3 then
  return 0
end
local left, field = find_grant()
if confirms == '1' then
  --#include part_replicate.lua
  replicate(nested == 'renew_permits' and holders or KEYS[1])
end
if info ~= '' and left > 0 then
  --#include part_common.lua
  local record = redis.call('HGET', holders, field) or ''
  local prefix = nested == 'renew_permits' and (string.match(record, '^%S+ %d+ ') or '- 0 ') or ''
  extend_ttl(holders, left)
  redis.call('HDEL', holders, '') -- no-op: Redis skips its OOM check once a script has written
  redis.call('HSET', holders, field, prefix .. detached_note(string.sub(record, #prefix + 1)))
  extend_ttl(holders, left)
end
return math.max(left, 0)
