-- SPDX-License-Identifier: MIT
-- Makes the notes, if there are any, outlast a lease of `ms`. Errors are ignored, as in part_note.lua.
local function extend_notes(holders, ms)
  local ttl = redis.pcall('PTTL', holders)
  if type(ttl) == 'number' and ttl >= 0 and ttl < ms + 0 then
    redis.pcall('PEXPIRE', holders, ms + 60000)
  end
end
