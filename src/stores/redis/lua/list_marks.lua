-- SPDX-License-Identifier: MIT
-- Reads the marks of some names. Changes nothing.
--
-- KEYS     The marks.
-- ARGV     The marks, instead of KEYS, if they span several cluster slots. A key that has moved to another node is
--          reported as absent.
-- Returns  Like list.lua, a list of clients, which is empty. Then, for each key, describe_mark() or {}.
--#include part_role.lua
--#include part_mark.lua
local reply = {{}}
for i, key in ipairs(#KEYS > 0 and KEYS or ARGV) do
  local ok, mark = pcall(read_mark, key)
  if not ok and #KEYS > 0 then
    error(mark)
  end
  reply[i + 1] = ok and mark and describe_mark(key, mark) or {}
end
return reply
