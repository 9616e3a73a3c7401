-- Holdfast's guard for Redis: see holdfast-guards(7). It runs one command unless a later holder has been here.
--     EVAL script 1 KEY STAMP COMMAND ARGUMENT...
local DAY = 86400
local mine = ARGV[1] or ''

local function refuse(code, reason)
    return redis.error_reply('ERR holdfast ' .. code .. ': ' .. reason)
end

local function is_stamp(text)
    local fence, time, id = text:match('^hs1%-[0-9a-f]+%-()0*[1-9]%d*%-()%d+%-()[0-9a-f]+$')
    return fence == 38 and time == 58 and id == 72 and #text == 87
end

local function may_evict()
    local memory = redis.call('INFO', 'memory')
    return not (memory:find('\nmaxmemory:0\r', 1, true) or memory:find('\nmaxmemory_policy:noeviction', 1, true))
end

if #KEYS == 0 or #ARGV < 2 then
    return refuse('LK003', 'pass the keys of the command, the stamp, and the whole command')
end
local cluster = redis.pcall('INFO', 'cluster')
if type(cluster) ~= 'string' then
    return refuse('LK009', 'cannot tell whether this server evicts keys: allow INFO for this user')
end

local key = 'holdfast_guard:' .. mine:sub(5, 36)
if cluster:find('cluster_enabled:1', 1, true) then
    local tag = KEYS[1]:match('{(.-)}')
    if not tag or tag == '' then
        tag = KEYS[1]
    end
    if tag == '' or tag:find('}', 1, true) then
        return refuse('LK003', 'in a cluster, this key needs a hash tag such as {account}')
    end
    key = key .. ':{' .. tag .. '}'
    -- This fails while a migration has moved only one of the two keys.
    redis.call('EXISTS', key, KEYS[1])
end

local highest = redis.call('GET', key)
if highest ~= mine then
    if not is_stamp(mine) then
        return refuse('LK003', 'not a stamp: pass the text of hf_stamp(), lock.stamp or HOLDFAST_STAMP')
    end
    if highest then
        -- Lua's own comparison of strings follows the server's locale.
        local at = 38
        while at < 87 and highest:byte(at) == mine:byte(at) do
            at = at + 1
        end
        if highest:byte(at) > mine:byte(at) then
            if tonumber(highest:sub(58, 70)) < tonumber(mine:sub(58, 70)) then
                return refuse('LK002', 'fences fell: if the lock store was restored or replaced, set epoch='
                    .. (tonumber(highest:sub(38, 40)) + 1) .. ' or more in its URL; see docs/operation/restore.md')
            end
            return refuse('LK001', 'stale: a later holder of the lock has been here; acquire it again and start over')
        end
    elseif may_evict() then
        return refuse('LK009', 'this server may evict the guard: set maxmemory-policy to noeviction')
    end
    local age = redis.call('TIME')[1] - mine:sub(58, 67)
    if age < -DAY or age >= 7 * DAY then
        return refuse('LK005', 'the grant is over 7 days old, or the clocks differ by over a day; acquire the lock again')
    end
end
redis.call('SET', key, mine, 'EX', 8 * DAY)

local reply = redis.pcall(unpack(ARGV, 2))
if type(reply) == 'number' and math.abs(reply) >= 2 ^ 53 then
    return redis.error_reply('ERR the command has run, but a script would round its reply: read the value as a string')
end
return reply
