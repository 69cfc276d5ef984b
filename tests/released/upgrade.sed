# The steps that the changelog asks of a program that follows the manual of release 0.1.6, and nothing else.
# `run manual` applies them with `sed -E` to the pages and their programs. Give each step its text as a comment.

# If your program calls `Record::with_cbor`: remove the call, and declare a `Record<Stats, Cbor>`.
s/: Record<(\w+)> = (Record::new\("\w+"\))\.with_cbor\(\)/: Record<\1, Cbor> = \2/

# If it has stored data: add `Postcard` to each handle that names no codec. Only the page about codecs depends on that.
s/^(const (NEW_)?UNITS: Map<u8, \w+)>/\1, hamok::codecs::Postcard>/

# If it passes a function for tokens to `HamokProvider`: pass the user as `user`, in place of `key`.
s/<HamokProvider key=/<HamokProvider user=/

# If it calls `update` through `expires_after`: add `.renews_unchanged(true)` to the handle.
s/^(const HOLDERS: .*\.expires_after\(.*\));$/\1.renews_unchanged(true);/
