-- SPDX-License-Identifier: MIT
-- For the check operation.
--
-- Returns  The number of replicas that can confirm a write.
-- luacheck: read globals replication count_replicas
--#include part_role.lua
--#include part_count_replicas.lua
return replication and count_replicas(replication) or 0
