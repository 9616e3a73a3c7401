-- SPDX-License-Identifier: MIT
-- Stores the note of a mutex's new holder when no other note is in use. A release leaves its note behind, so one owner
-- in ten clears the hash. Errors are ignored, as in part_note.lua.
local function set_sole_note(holders, owner, note, lease)
  if string.sub(owner, -1) == '0' then
    redis.pcall('DEL', holders)
  end
  redis.pcall('HSET', holders, owner, note)
  if redis.pcall('PEXPIRE', holders, lease) ~= 1 then
    redis.pcall('DEL', holders)
  end
end
