-- SPDX-License-Identifier: MIT
-- Ends the script on a replica. With `replica-read-only no`, a master that has become a replica under an open
-- connection still takes writes, and only INFO tells. A user who may not run INFO does without this check, and leaves
-- no entry in the ACL log.
--
-- Sets `replication` to that section of INFO, or to '' if the script may not read it.
-- luacheck: ignore 311/replication
local replication
do
  local can_tell, allowed = pcall(redis.acl_check_cmd, 'INFO')
  replication = (allowed or not can_tell) and redis.pcall('INFO', 'replication')
  if type(replication) ~= 'string' then
    replication = ''
  elseif string.find(replication, '\nrole:slave', 1, true) then
    return redis.error_reply('READONLY this server has become a replica')
  end
end
