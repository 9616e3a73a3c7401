-- SPDX-License-Identifier: MIT
-- Ends the script on a replica. With `replica-read-only no`, a master that has become a replica under an open
-- connection still takes writes, and only INFO tells. A user who may not run INFO does without this check, and leaves
-- no entry in the ACL log.
--
-- Sets `replication` to that section of INFO if the server is a master with replicas, and otherwise to false.
-- luacheck: ignore 311/replication 231/replication
local replication
do
  local can_tell, allowed = pcall(redis.acl_check_cmd, 'INFO')
  replication = (allowed or not can_tell) and redis.pcall('INFO', 'replication')
  if type(replication) ~= 'string' or string.find(replication, 'role:master\r\nconnected_slaves:0', 1, true) then
    replication = false
  elseif string.find(replication, '\nrole:slave', 1, true) then
    return redis.error_reply('READONLY this server has become a replica')
  end
end
