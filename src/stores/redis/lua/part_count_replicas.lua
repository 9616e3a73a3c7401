-- SPDX-License-Identifier: MIT
-- Returns how many replicas can confirm a write, given the section "replication" of INFO.
local function count_replicas(section)
  local LAG_MAX = 10 -- seconds; the default of min-replicas-max-lag

  -- A replica is "online" as soon as it has received its snapshot, but its offset is 0 until it has loaded that. The
  -- offset is also 0 if the master has written nothing yet. With so few keys, there cannot be much to load.
  local function may_be_loading(offset)
    return offset == '0' and string.find(redis.call('INFO', 'keyspace'), 'keys=%d%d%d')
  end

  -- A tool that copies the data, such as redis-cli, has the port 0.
  local responsive, silent = 0, 0
  for port, offset, lag in string.gmatch(section, 'port=(%d+),state=online,offset=(%d+),lag=(%d+)') do
    if port ~= '0' and not may_be_loading(offset) then
      if tonumber(lag) <= LAG_MAX then
        responsive = responsive + 1
      else
        silent = silent + 1
      end
    end
  end

  -- If all are silent, it may be the master that is cut off, and one of them may be about to take over.
  return responsive > 0 and responsive or math.min(silent, 1)
end
