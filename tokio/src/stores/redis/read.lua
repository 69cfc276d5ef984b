-- Reads the fence row and entries at one moment. A full Redis runs this script, but refuses `MULTI`.
local entries, row, command = KEYS[1], KEYS[2], ARGV[1]
local found = {redis.call('HMGET', row, 'group', 'last')}
if command == 'HGET' then
    for at = 2, #ARGV do found[at] = redis.call(command, entries, ARGV[at]) end
else
    found[2] = redis.call(command, entries, unpack(ARGV, 2))
end
return found
