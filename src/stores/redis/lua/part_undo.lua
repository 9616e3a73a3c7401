-- SPDX-License-Identifier: MIT
-- The start of Redlock's undos. An undo is a release with one more argument, its deadline (server time, us). After that
-- it returns 0, because the claim may have a new vote by then.
-- luacheck: read globals now
do
  --#include part_clock.lua
  if tonumber(now) > tonumber(table.remove(ARGV)) then
    return 0
  end
end
