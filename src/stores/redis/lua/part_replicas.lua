-- SPDX-License-Identifier: MIT
-- Follows part_role.lua. If `unconfirmed` is true, the client believes that the master has no replica, and sends no
-- WAIT. The script then ends with an error unless INFO says the same.
-- luacheck: read globals unconfirmed replication
if unconfirmed and not string.find(replication, '\nconnected_slaves:0', 1, true) then
  return redis.error_reply(string.find(replication, '\nconnected_slaves:', 1, true) and 'REPLICAS connected' or
                           'REPLICAS hidden')
end
