-- Executes one operation on the entries of a map if the fence row allows it, and updates the row.
-- Redis executes and persists a script atomically, so entries and row are consistent after a crash.
-- Group, term and indexes are compared as text with twenty digits, because numbers in Lua are only exact
-- up to 2^53.
local entries, row = KEYS[1], KEYS[2]
local group, term, index, previous, adopt, verb = unpack(ARGV, 1, 6)
local args = {}
for at = 7, #ARGV do args[at - 6] = ARGV[at] end
local nothing = string.rep('0', 20)

-- A full Redis refuses a script only at its first write, and only if that write can add data. After a
-- deletion, even of nothing, the row can always be written.
local function update_row(...)
    redis.call('HDEL', row, '')
    redis.call('HSET', row, ...)
end

-- The same decision as `RemoteFence::judge`.
local their, highest, last, outcome = unpack(redis.call('HMGET', row, 'group', 'term', 'last', 'outcome'))
if not their then
    if adopt == '0' and previous ~= nothing then return {'out of order', nothing} end
elseif their ~= group then
    if adopt == '0' then return {'other group', their} end
elseif term < highest then
    return {'stale term', highest}
elseif last == index then
    update_row('term', term)
    return cmsgpack.unpack(outcome)
elseif last ~= previous and (adopt == '0' or last > index) then
    return {'out of order', last}
end

-- The answer: a list of numbers, or of values with false for a missing one.
local answer = {}
local function get(key) return redis.call('HGET', entries, key) end
-- The error of the first write. No entry has changed then.
local refusal
local function put(key, value)
    if refusal then return end
    local reply = redis.pcall('HSET', entries, key, value)
    if type(reply) == 'table' then refusal = reply end
end
local verbs = {
    set = function()
        for at = 1, #args, 2 do
            answer[#answer + 1] = get(args[at])
            put(args[at], args[at + 1])
        end
    end,
    insert = function()
        for at = 1, #args, 2 do
            answer[#answer + 1] = get(args[at])
            if not answer[#answer] then put(args[at], args[at + 1]) end
        end
    end,
    update_if = function()
        local fits = get(args[1]) == args[3]
        if fits then put(args[1], args[2]) end
        answer[1] = fits and 1 or 0
    end,
    remove = function()
        for at = 1, #args do
            answer[at] = get(args[at])
            redis.call('HDEL', entries, args[at])
        end
    end,
    remove_if = function()
        local fits = get(args[1]) == args[2]
        if fits then redis.call('HDEL', entries, args[1]) end
        answer[1] = fits and 1 or 0
    end,
    delete = function()
        for at = 1, #args do answer[at] = redis.call('HDEL', entries, args[at]) end
    end,
    clear = function()
        answer[1] = redis.call('HLEN', entries)
        redis.call('UNLINK', entries)
    end,
    adopt = function() end,
}

-- A failed operation has changed nothing. Its row keeps a late copy of it from taking effect.
local kind = redis.call('TYPE', entries).ok
local ended
if kind ~= 'none' and kind ~= 'hash' then
    ended = {'failed', 'the entries are not a hash but a ' .. kind}
else
    verbs[verb]()
    ended = {'done', answer}
end
if refusal then
    if not string.find(refusal.err, 'OOM ', 1, true) then return refusal end
    ended = {'failed', 'Redis is full (OOM); remove entries, or raise `maxmemory`'}
end
update_row('group', group, 'term', term, 'last', index, 'outcome', cmsgpack.pack(ended))
return ended
