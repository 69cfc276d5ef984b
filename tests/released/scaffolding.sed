# Edits for the code around the programs of the manual, which has no promise. `run manual` applies them with `sed -E`
# to the released tests and examples, but not to the pages. So if an edit here changes a program of a page, the
# released test that compares them fails.

# `tokio/tests/api/main.rs`: these tests have no programs of the manual.
/^mod (auto_traits|folders|frames|futures|lobbies);$/d

# The tests import these names by paths that the manual does not show.
s/^(use hamok_tokio::lobbies::\{LobbyChanges, LobbyLoop,) (LobbyStatus\};)$/\1 LobbyPhase, LobbyRefusal, \2/
s/^(    Emitter, Jobs,) LobbyPhase, LobbyRefusal,/\1/
s/^use hamok_tokio::hamok::\{MemoryStore,/use hamok_tokio::hamok::stores::{MemoryStore,/
s/^(use hamok_tokio::\{Changes, Failure, Node, RemoteMap,) RemoteMapEvent,/\1 events::RemoteMapEvent,/
