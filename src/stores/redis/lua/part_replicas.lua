-- SPDX-License-Identifier: MIT
-- Follows part_role.lua. Ends the script with the error "RECOUNT n" unless the client is going to wait for exactly the
-- n replicas that can confirm a write. `awaited` is the client's number, '' for none, or '*' to skip this check.
-- luacheck: read globals awaited replication count_replicas
if awaited ~= '*' and (replication or awaited ~= '') then
  --#include part_count_replicas.lua
  local count = replication and count_replicas(replication) or 0
  if count ~= (tonumber(awaited) or 0) then
    return redis.error_reply('RECOUNT ' .. count)
  end
end
