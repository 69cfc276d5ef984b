-- Executes operations on the entries of a map if the fence row allows it, and updates the row.
-- Redis executes and persists a script atomically, so entries and row are consistent after a crash.
-- Group, term and indexes are compared as text with twenty digits, because numbers in Lua are only exact
-- up to 2^53.
--
-- After the fence and the budget, each operation has its index, its verb, the number of its arguments, and those.
-- The row has the outcome of the last operation in `outcome`, and those before it in the same batch in `earlier`.
-- Scripts of earlier releases leave that field unchanged, so it names the operation that it belongs to.
--
-- Redis evicts whole keys, and an empty hash does not exist. So if an operation leaves entries, `filled` names it.
-- While it is the last one, missing entries are a loss, which is refused like that of the row.
local entries, row = KEYS[1], KEYS[2]
local group, term, previous, adopt, budget, index = unpack(ARGV, 1, 6)
local FIRST_OPERATION = 6
local nothing = string.rep('0', 20)

-- A full Redis refuses a script only at its first write, and only if that write can add data. After a
-- deletion, even of nothing, the row can always be written.
local function update_row(...)
    redis.call('HDEL', row, '')
    redis.call('HSET', row, ...)
end

-- Returns the stored outcomes from `index` on, each with its index, or nothing if `index` is not among them.
local function stored_outcomes(last)
    local outcome, earlier = unpack(redis.call('HMGET', row, 'outcome', 'earlier'))
    local owner, all = cmsgpack.unpack(earlier or cmsgpack.pack('', {}))
    if owner ~= group .. last then all = {} end
    all[#all + 1] = {last, cmsgpack.unpack(outcome)}

    local open = {}
    for _, stored in ipairs(all) do
        if #open > 0 or stored[1] == index then open[#open + 1] = stored end
    end
    return #open > 0 and open
end

-- The same decision as `RemoteFence::judge`.
local their, highest, last, filled = unpack(redis.call('HMGET', row, 'group', 'term', 'last', 'filled'))
local kind = redis.call('TYPE', entries).ok
if not their then
    if adopt == '0' and previous ~= nothing then return {'out of order', nothing} end
elseif their ~= group then
    if adopt == '0' then return {'other group', their} end
elseif term < highest then
    return {'stale term', highest}
elseif last >= index then
    local outcomes = stored_outcomes(last)
    if not outcomes then return {'out of order', last} end
    update_row('term', term)
    return {'completed', outcomes}
elseif last ~= previous and adopt == '0' then
    return {'out of order', last}
elseif filled == their .. last and kind == 'none' and adopt == '0' then
    return {'out of order', nothing}
end

-- This first write finds out whether Redis is full, for all operations.
local probe = redis.pcall('HSET', row, '', '')
local is_full = type(probe) == 'table'
if is_full and not string.find(probe.err, 'OOM ', 1, true) then return probe end
-- Redis does not undo a script that fails. If an ACL lacks one of these commands, it must fail before any change.
redis.call('HDEL', row, '')
redis.call('HGET', row, '')

-- The answer of the current operation: a list of numbers, or of values with false for a missing one.
local answer
-- Whether it has tried to add data to a full Redis. No operation both adds and removes, so it has changed nothing.
local is_refused
local returned_bytes = 0

local function get(key) return redis.call('HGET', entries, key) end
local function put(key, value)
    if is_full then is_refused = true else redis.call('HSET', entries, key, value) end
end
local function return_value(key)
    local value = get(key)
    answer[#answer + 1] = value
    returned_bytes = returned_bytes + (value and #value or 0)
    return value
end

-- Each verb gets the positions of its first and its last argument.
local verbs = {
    set = function(from, to)
        for at = from, to, 2 do
            return_value(ARGV[at])
            put(ARGV[at], ARGV[at + 1])
        end
    end,
    insert = function(from, to)
        for at = from, to, 2 do
            if not return_value(ARGV[at]) then put(ARGV[at], ARGV[at + 1]) end
        end
    end,
    update_if = function(at)
        local fits = get(ARGV[at]) == ARGV[at + 2]
        if fits then put(ARGV[at], ARGV[at + 1]) end
        answer[1] = fits and 1 or 0
    end,
    remove = function(from, to)
        for at = from, to do
            if return_value(ARGV[at]) then redis.call('HDEL', entries, ARGV[at]) end
        end
    end,
    remove_if = function(at)
        local fits = get(ARGV[at]) == ARGV[at + 1]
        if fits then redis.call('HDEL', entries, ARGV[at]) end
        answer[1] = fits and 1 or 0
    end,
    delete = function(from, to)
        for at = from, to do answer[#answer + 1] = redis.call('HDEL', entries, ARGV[at]) end
    end,
    clear = function()
        answer[1] = redis.call('HLEN', entries)
        redis.call('UNLINK', entries)
    end,
    adopt = function() end,
}

-- A failed operation has changed nothing. Its outcome in the row keeps a late copy of it from taking effect.
local function execute(verb, from, to)
    if kind ~= 'none' and kind ~= 'hash' then return {'failed', 'the entries are not a hash but a ' .. kind} end

    answer, is_refused = {}, false
    verbs[verb](from, to)
    if is_refused then return {'failed', 'Redis is full (OOM); remove entries, or raise `maxmemory`'} end
    return {'done', answer}
end

local outcomes = {}
local at, limit = FIRST_OPERATION, tonumber(budget)
repeat
    local to = at + 2 + tonumber(ARGV[at + 2])
    outcomes[#outcomes + 1] = {ARGV[at], execute(ARGV[at + 1], at + 3, to)}
    at = to + 1
until at > #ARGV or returned_bytes >= limit

local final = table.remove(outcomes)
local earlier = cmsgpack.pack(group .. final[1], outcomes)
filled = redis.call('TYPE', entries).ok == 'hash' and group .. final[1] or ''
update_row(
    'group', group, 'term', term, 'last', final[1], 'outcome', cmsgpack.pack(final[2]), 'earlier', earlier,
    'filled', filled
)
outcomes[#outcomes + 1] = final
return {'completed', outcomes}
