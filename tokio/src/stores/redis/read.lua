-- Reads the fence row and entries at one moment. A full Redis runs this script, but refuses `MULTI`.
local entries, row, command = KEYS[1], KEYS[2], ARGV[1]
local group, last, filled = unpack(redis.call('HMGET', row, 'group', 'last', 'filled'))

-- An empty result reports that the entries are lost. `execute.lua` explains `filled`.
if group and filled == group .. last and redis.call('HLEN', entries) == 0 then return {} end

local found = {{group, last}}
if command == 'HGET' then
    for at = 2, #ARGV do found[at] = redis.call(command, entries, ARGV[at]) end
else
    found[2] = redis.call(command, entries, unpack(ARGV, 2))
end
return found
