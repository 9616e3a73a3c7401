-- SPDX-License-Identifier: MIT
-- For a script that runs other scripts as functions. Their keys and arguments come first, and its own follow.

-- Removes the last `count` elements of KEYS or ARGV, and returns them as a list.
local function take_last(list, count)
  local taken = {}
  for i = count, 1, -1 do
    taken[i] = table.remove(list)
  end
  return taken
end

local function is_error(reply)
  return type(reply) == 'table' and reply.err ~= nil
end

local KEYS, ARGV = {unpack(KEYS)}, {unpack(ARGV)}
