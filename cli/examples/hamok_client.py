"""A client for hamok, written from docs/client_protocol.md. Needs Python 3.11, and these packages:

    pip install 'websockets>=15.0' 'cbor2>=5.4'

Run it as a command (see --help), or import it:

    async with Client(["127.0.0.1:7501", "127.0.0.1:7502"], token) as client:
        await client.add("scores", ("red", "ada"), 7)
        red = await client.follow("scores", tuple_prefix(("red",), length=2))
        print(red.get(("red", "ada")), await red.events.get())
"""

import argparse
import asyncio
import itertools
import json
import logging
import os
import random
import re
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from importlib import metadata
from pathlib import Path
from ssl import SSLContext, create_default_context
from typing import Any
from urllib.parse import urlsplit

OLDEST_VERSIONS = {"websockets": (15, 0), "cbor2": (5, 4)}

try:
    for package, oldest in OLDEST_VERSIONS.items():
        with suppress(metadata.PackageNotFoundError):  # A bundled program may have no metadata.
            installed = metadata.version(package)
            if tuple(map(int, re.findall(r"\d+", installed))) < oldest:
                raise ImportError(f"{package} {installed} is too old")

    from typing import Self

    import cbor2
    from websockets.asyncio.client import ClientConnection, connect
    from websockets.exceptions import WebSocketException
except ImportError as cause:
    needed = " ".join(f"'{name}>={major}.{minor}'" for name, (major, minor) in OLDEST_VERSIONS.items())
    advice = f"{cause}; use Python 3.11 or later, and run: pip install {needed}"
    if __name__ == "__main__":
        sys.exit(f"error: {advice}")
    raise ImportError(advice) from cause

Variant = list[Any]  # ["Name", field, ...]
Shapes = Sequence[tuple[str, str]]
Decode = Callable[[bytes], Any]
MAP_SHAPE = "CBOR => CBOR"
TEMPORARY = ("Busy", "NoGroup", "NoLeader", "TimedOut")
# References (25, 29) can expand a few bytes to gigabytes. Long fractions (4, 5, 30) take quadratic time.
COSTLY_TAGS = {4, 5, 25, 29, 30}
log = logging.getLogger("hamok")


class HamokError(Exception):
    """A failure. `reason` is a variant of the protocol, such as ["Denied", ["NoRight"]]."""

    summary = "the client failed"

    def __init__(self, reason: Variant) -> None:
        super().__init__(f"{self.summary}: {json.dumps(reason, default=repr)}")
        self.reason = reason


class Disconnected(HamokError):
    summary = "the connection was rejected or ended"


class NotExecuted(HamokError):
    summary = "the call was not executed"


class Denied(NotExecuted):
    summary = "the rights of the token do not permit the call"


class OutcomeUnknown(HamokError):
    summary = "the command may or may not take effect"


class Unprintable(Exception):
    """Data that JSON cannot express."""

    def __init__(self, data: bytes) -> None:
        self.data = data


def encode(value: Any) -> bytes:
    """Encodes a key or a value with the same bytes as the other clients."""

    def normalize(item: Any) -> Any:
        if isinstance(item, dict):
            return {key: normalize(item[key]) for key in sorted(item, key=lambda k: k.encode("utf-16-be"))}
        if isinstance(item, list | tuple):
            return [normalize(element) for element in item]
        return int(item) if isinstance(item, float) and item.is_integer() and abs(item) < 2**53 else item

    return cbor2.dumps(normalize(value))


def decode_printable(data: bytes) -> Any:
    """Decodes a key or a value if `json.dumps` can print it, in proportion to its size."""
    with suppress(Exception):  # The decoders of tags raise many kinds of errors.
        if COSTLY_TAGS.isdisjoint(tags_in(data)):
            value = cbor2.loads(data)
            json.dumps([[value]], default=repr)  # An event nests the value further.
            return value
    raise Unprintable(data)


def tags_in(data: bytes) -> Iterator[int]:
    position = 0
    while position < len(data):
        major, argument = divmod(data[position], 32)
        position += 1
        if argument == 31:  # An item of indefinite length begins or ends.
            continue
        if argument >= 24:
            end = position + 2 ** (argument - 24)
            argument = int.from_bytes(data[position:end])
            position = end

        if major in (2, 3):  # Skips the contents of a string.
            position += argument
        elif major == 6:
            yield argument


def tuple_prefix(first: Sequence[Any], length: int) -> bytes:
    """Returns the prefix of the keys that have `length` elements and begin with `first`."""
    padding = length - len(first)
    return encode([*first, *[None] * padding])[: -padding or None]  # Each null is one byte.


def messages_in(frame: bytes) -> Iterator[Variant]:
    # Decodes them as one array, since cbor2 5.8 reads beyond the end of an item in a stream.
    for message in cbor2.loads(b"\x9f" + frame + b"\xff"):
        if message[0] == "Bye":
            raise Disconnected(message[1])
        yield message


def url_of(address: str, has_tls: bool, allow_unencrypted: bool) -> str:
    """Checks HOST:PORT or a URL. Errors do not quote it, since it may contain a password."""
    url = address if "://" in address else f"{'wss' if has_tls else 'ws'}://{address}/"
    invalid = HamokError(["InvalidAddress", "expected HOST:PORT, or a URL such as wss://HOST/PATH"])
    try:
        parts = urlsplit(url)
        if parts.scheme not in ("ws", "wss") or not parts.hostname or parts.port == 0:
            raise invalid
        parts.hostname.encode("idna")
    except ValueError:
        raise invalid from None
    if "@" in parts.netloc or re.search(r"[#\s]", url):
        raise invalid

    is_loopback = re.fullmatch(r"localhost|::1|127(\.\d+){3}", parts.hostname)
    if parts.scheme == "ws" and not is_loopback and not allow_unencrypted:
        risk = f"without TLS, others could read the token on its way to {parts.hostname}"
        remedy = "use wss://, or in a trusted network allow_unencrypted (--allow-unencrypted)"
        raise HamokError(["Transport", f"{risk}; {remedy}"])
    return parts.geturl()


class LocalCopy:
    """A followed map or prefix. Read `events` regularly: it buffers each change without a limit."""

    def __init__(self, decode: Decode = cbor2.loads) -> None:
        self._decode = decode
        self.entries: dict[bytes, bytes] = {}
        self.events: asyncio.Queue[dict[str, Any]] = asyncio.Queue()
        self.is_followed = False

    def get(self, key: Any, default: Any = None) -> Any:
        value = self.entries.get(encode(key))
        return default if value is None else self._decode(value)

    def _emit(self, event: str, index: int, key: bytes, value: bytes) -> None:
        entry: dict[str, Any] = {"key_hex": key.hex(), "value_hex": value.hex()}
        with suppress(Exception):  # One bad value must not stop the updates.
            found = self._decode(key)
            entry = {"key": tuple(found) if isinstance(found, list) else found, "value": self._decode(value)}
        self.events.put_nowait({"event": event, "index": index, **entry})

    def _replace(self, index: int, items: list[Variant]) -> None:
        self.entries, self.is_followed = {}, True
        self.events.put_nowait({"event": "contents", "index": index, "entries": len(items)})
        for _, version, change, *_ in items:
            key, value = change[1][1][:2]  # Map(Insert(entry))
            self.entries[key] = value
            self._emit("entry", version, key, value)

    def _change(self, index: int, prefix: bytes, change: Variant) -> None:
        match change[1] if change[0] == "Map" else change:
            case ["Clear" | "Dropped", *_]:
                self.entries.clear()
                self.events.put_nowait({"event": "clear", "index": index})
            case ["Insert" as kind, [key, value, *_], *_] | ["Update" as kind, _, [key, value, *_], *_]:
                if key.startswith(prefix):
                    self.entries[key] = value
                    self._emit(kind.lower(), index, key, value)
            case ["Remove" | "Expired" as kind, [key, value, *_], *_]:
                if self.entries.pop(key, None) is not None:
                    self._emit(kind.lower(), index, key, value)

    def _end(self, index: int, reason: str) -> None:
        self.entries, self.is_followed = {}, False
        self.events.put_nowait({"event": "unfollowed", "index": index, "reason": reason})


class Client:
    """Reconnects to any of the servers by itself. Connecting and each call may take `timeout` seconds.

    A server is HOST:PORT, or a URL such as wss://example.com/hamok. Without `tls`, such a URL uses the
    authorities of the system. A connection without TLS needs loopback, or `allow_unencrypted`.
    """

    def __init__(
        self,
        servers: list[str],
        token: str,
        tls: SSLContext | None = None,
        timeout: float = 30,
        *,
        allow_unencrypted: bool = False,
        decode: Decode = cbor2.loads,
    ):
        has_tls = tls is not None or any(server.lower().startswith("wss://") for server in servers)
        self._urls = [url_of(server, has_tls, allow_unencrypted) for server in servers]
        random.shuffle(self._urls)
        self._token = token
        self._tls = tls
        self._timeout = timeout
        self._decode = decode

        self._socket: ClientConnection | None = None  # Set while calls may be sent.
        self._ready = asyncio.Event()
        self._last_failure = "no server has responded"
        self._group: int | None = None
        self._index = self._sequence = 0
        self._format_version = 0
        self._session: int | None = None
        self._ids = itertools.count(1)
        self._replies: dict[int, asyncio.Queue[Variant]] = {}
        self._copies: dict[tuple[str, bytes], LocalCopy] = {}
        self._one_command = asyncio.Lock()

    async def __aenter__(self) -> Self:
        self._task = asyncio.create_task(self._stay_connected())
        self._task.add_done_callback(lambda _: self._ready.set())
        try:
            await self.read(["Nothing"])
        except BaseException:
            await self.__aexit__()
            raise
        return self

    async def __aexit__(self, *_: object) -> None:
        try:
            await self._close_session()
        finally:
            self._task.cancel()
            await asyncio.wait([self._task])

    async def get(self, name: str, key: Any, default: Any = None) -> Any:
        """Returns the value of a key, or `default`. The read is linearizable."""
        answer = await self.read(["Map", name, ["Get", [encode(key)]]], [(name, MAP_SHAPE)])
        return self._decode(answer[1][0][1]) if answer[1] else default

    async def set(self, name: str, key: Any, value: Any) -> Any:
        """Writes an entry. Returns the former value, or None."""
        answer = await self._change(name, MAP_SHAPE, ["Map", ["Set", [[encode(key), encode(value)]]]])
        return self._decode(answer[1][0][1]) if answer[1] else None

    async def add(self, name: str, key: Any, number: int = 1) -> int:
        """Adds to an integer, and returns the sum. A missing key counts as 0."""
        command = ["Map", ["AddCbor", encode(key), number, [-(2**63), 2**63 - 1]]]
        entries = (await self._change(name, MAP_SHAPE, command))[1]
        total = None
        with suppress(Unprintable):  # The error shows a value that is not an integer.
            total = decode_printable(entries[0][1]) if entries else None
        if type(total) is not int:
            raise NotExecuted(["NotAnInteger", total] if entries else ["Overflow"])
        return total

    async def push(self, name: str, *values: Any) -> None:
        """Appends values to a queue."""
        await self._change(name, "CBOR", ["Queue", ["Push", [encode(value) for value in values]]])

    async def push_job(self, name: str, value: Any, priority: int = 0, max_attempts: int = 5) -> int:
        """Adds a job to a job queue, and returns its id."""
        command = ["Jobs", ["Push", encode(value), [0, priority, max_attempts, None]]]
        return int((await self._change(name, "CBOR", command))[1])

    async def follow(self, name: str, prefix: bytes = b"") -> LocalCopy:
        """Returns a copy of a map, or of its keys with a prefix."""
        copy = self._copies.setdefault((name, prefix), LocalCopy(self._decode))
        await self._repeat(["Follow", [name, prefix], ["Map"], True])
        if not copy.is_followed:
            raise NotExecuted(["OtherShape"])
        return copy

    async def read(self, query: Variant, shapes: Shapes = ()) -> Variant:
        """Returns the `Answer` to any `Query`."""
        return await self._repeat(["Read", query], shapes)

    async def command(self, method: Variant, shapes: Shapes = ()) -> Variant:
        """Runs a `Method` at most once, and returns its `Answer`. Commands run one at a time, in order."""
        may_run = False
        with suppress(TimeoutError):
            async with asyncio.timeout(self._timeout), self._one_command:
                self._sequence += 1
                while True:
                    if self._session is None:
                        self._session, self._sequence = (await self._repeat(["OpenOwnSession"]))[1], 1
                    socket = await self._connected()
                    earlier_may_run, may_run = may_run, True  # The deadline may pass before the reply.
                    command_id = [self._session, self._sequence, self._sequence]
                    outcome = await self._call(socket, command_id, shapes, method)
                    if outcome[0] in ("Done", "Refused"):
                        return self._answer(outcome)
                    reason = outcome[1]
                    self._last_failure = reason[0]
                    if reason[0] == "SessionExpired":
                        self._session = None
                    if outcome[0] == "NotExecuted" or self._session is None:
                        may_run = earlier_may_run
                    if reason[0] not in TEMPORARY:
                        if may_run:
                            raise OutcomeUnknown(reason)
                        if self._session is not None:
                            return self._answer(outcome)
                    await asyncio.sleep(0.02)
        raise (OutcomeUnknown if may_run else NotExecuted)(["TimedOut", self._last_failure])

    async def _close_session(self) -> None:
        """Lets the group drop the last result. One attempt suffices, since the group limits such results."""
        with suppress(TimeoutError):
            async with asyncio.timeout(2), self._one_command:
                if self._socket is None or self._session is None or self._format_version < 5:
                    return

                command_id = [self._session, self._sequence + 1, self._sequence + 1]
                self._session = None
                await self._call(self._socket, command_id, (), ["CloseOwnSession"])

    async def _change(self, name: str, shape: str, command: Variant) -> Variant:
        return await self.command(["Command", name, command], [(name, shape)])

    async def _repeat(self, method: Variant, shapes: Shapes = ()) -> Variant:
        """Sends a call that is not a command until its outcome is final."""
        with suppress(TimeoutError):
            async with asyncio.timeout(self._timeout):
                while True:
                    outcome = await self._call(await self._connected(), None, shapes, method)
                    if outcome[0] not in ("NotExecuted", "Unknown") or outcome[1][0] not in TEMPORARY:
                        return self._answer(outcome)
                    await asyncio.sleep(0.02)
        raise NotExecuted(["TimedOut", self._last_failure])

    @staticmethod
    def _answer(outcome: Variant) -> Variant:
        if outcome[0] == "Done":
            return list(outcome[2])
        reason = outcome[2 if outcome[0] == "Refused" else 1]
        raise (Denied if reason[0] == "Denied" else NotExecuted)(reason)

    async def _connected(self) -> ClientConnection:
        while self._socket is None:
            if self._task.done():
                raise Disconnected(["Closed"]) if self._task.cancelled() else self._task.result()
            await self._ready.wait()
        return self._socket

    async def _call(self, socket: ClientConnection, command: Any, shapes: Shapes, method: Variant) -> Variant:
        """Sends one copy of a call, and returns its `Outcome`."""
        call_id = next(self._ids)
        reply = self._replies[call_id] = asyncio.Queue()
        try:
            with suppress(WebSocketException):  # `_stay_connected` replies if the connection ends.
                await socket.send(cbor2.dumps(["Call", [call_id, command, None, shapes, method]]))
            outcome = await reply.get()
        finally:
            del self._replies[call_id]
        is_known = outcome[0] in ("Done", "Refused", "NotExecuted", "Unknown")
        return outcome if is_known else ["Unknown", ["ResultUnavailable"]]

    async def _stay_connected(self) -> Disconnected:
        """Tries the servers in turn. Returns only if the first connection is rejected."""
        failures = 0
        urls = itertools.cycle(self._urls)
        while True:
            url = next(urls)
            rounds = min(failures // len(self._urls), 7)
            try:
                await self._connect(url, step_time=min(2 << rounds, 8))
            except (Disconnected, OSError, WebSocketException, cbor2.CBORError, LookupError) as error:
                self._last_failure = f"{urlsplit(url).netloc}: {str(error) or type(error).__name__}"
                if isinstance(error, Disconnected) and error.reason[0] in ("Unauthorized", "Incompatible"):
                    if self._group is None:
                        return error
                    log.warning("%s", self._last_failure)
            finally:
                failures = 0 if self._socket else failures + 1
                self._socket = None
                self._ready.clear()
                for reply in self._replies.values():
                    reply.put_nowait(["Unknown", ["TimedOut"]])
            await asyncio.sleep(random.uniform(0, min(0.25 * 2**rounds, 30) if failures else 0.25))

    async def _connect(self, url: str, step_time: float) -> None:
        options: dict[str, Any] = {"compression": None, "ping_interval": None, "proxy": None}
        if self._tls and url.startswith("wss:"):
            options["ssl"] = self._tls
        socket = await connect(url, open_timeout=step_time, max_size=64 << 20, **options)
        try:
            await socket.send(cbor2.dumps(["Hello", [1], self._token]))
            async with asyncio.timeout(step_time):
                [welcome] = messages_in(await socket.recv(decode=False))
            _, group, tick_nanos, _, lease_time, *_ = welcome[1]
            if self._group not in (None, group):
                raise Disconnected(["WrongGroup"])
            self._group = group
            follows = [follow for follow, copy in self._copies.items() if copy.is_followed]
            await socket.send(cbor2.dumps(["Resume", self._index, follows, None]))
            await self._receive(socket, ping_period=lease_time * tick_nanos / 1e9 / 5)
        finally:
            socket.transport.abort()

    async def _receive(self, socket: ClientConnection, ping_period: float) -> None:
        """Sends pings and applies updates until the connection fails."""
        update: list[Variant] = []
        answered = 0
        for ping in itertools.count(1):
            await socket.send(cbor2.dumps(["Ping", ping]))
            is_in_long_update = False
            with suppress(TimeoutError):
                async with asyncio.timeout(ping_period):
                    while True:
                        for message in messages_in(await socket.recv(decode=False)):
                            if message[0] != "End":
                                update.append(message)
                                continue
                            self._apply(update, index=message[1][0])
                            self._format_version = message[1][4]
                            answered = max([answered] + [pong[1] for pong in update if pong[0] == "Pong"])
                            update, self._socket = [], socket
                            self._ready.set()
                        is_in_long_update = bool(update)
            if answered < ping and not is_in_long_update:
                raise TimeoutError("the server did not answer a ping")

    def _apply(self, update: list[Variant], index: int) -> None:
        """Applies a whole update. Callers only continue afterwards, since this method never waits."""
        for position, message in enumerate(update):
            match message:
                case ["Contents", [name, prefix, *_], shape, *_] if copy := self._copies.get((name, prefix)):
                    rest = itertools.takewhile(lambda m: m[0] != "Contents", update[position + 1 :])
                    if shape in (None, MAP_SHAPE):
                        copy._replace(index, [item for item in rest if item[0] == "Item"])
                    else:
                        copy._end(index, f"the map has the shape {shape}")
                case ["Change", [change_index, name, change, shape, *_], *_]:
                    for (followed, prefix), copy in self._copies.items():
                        if followed == name and copy.is_followed:
                            if shape in (None, MAP_SHAPE):
                                copy._change(change_index, prefix, change)
                            else:
                                copy._end(index, f"the map has the shape {shape}")
                case ["Unfollowed", [name, prefix, *_], *_] if copy := self._copies.get((name, prefix)):
                    copy._end(index, "the server ended the follow")
                case ["Reply", call_id, outcome, *_] if reply := self._replies.get(call_id):
                    reply.put_nowait(outcome)
        self._index = index


def json_or_text(text: str) -> Any:
    with suppress(ValueError):
        return json.loads(text)
    return text


def read_token(file: str | None) -> str:
    """Returns the first token of the file, or else of HAMOK_TOKEN, or else of hamok.tokens."""
    text = os.environ.get("HAMOK_TOKEN")
    if file or not text:
        data = sys.stdin.buffer.read() if file == "-" else Path(file or "hamok.tokens").read_bytes()
        text = data.decode(json.detect_encoding(data), errors="replace")

    lines = map(str.strip, text.replace("\ufeff", "").splitlines())
    return next((line for line in lines if line and not line.startswith("#")), "")


async def main() -> None:
    parser = argparse.ArgumentParser(description="Reads, writes or watches a map of hamok.")
    parser.add_argument("action", choices=["get", "set", "add", "watch"])
    parser.add_argument("addresses", help="HOST:PORT or the URL of each server, separated by commas")
    parser.add_argument("map")
    parser.add_argument("data", nargs="*", type=json_or_text, help="KEY and VALUE: JSON, or else a string")
    parser.add_argument("--token-file", help="or - for standard input (default: HAMOK_TOKEN or hamok.tokens)")
    parser.add_argument("--ca", help="for TLS: the certificate of the servers' authority")
    parser.add_argument("--allow-unencrypted", action="store_true", help="no TLS beyond loopback")
    args = parser.parse_intermixed_args()
    if len(args.data) not in {"get": [1], "set": [2], "add": [1, 2], "watch": [0, 1]}[args.action]:
        parser.error("expected get KEY, set KEY VALUE, add KEY [INTEGER] or watch [KEY]")

    async with Client(
        args.addresses.split(","),
        read_token(args.token_file),
        create_default_context(cafile=args.ca) if args.ca else None,
        allow_unencrypted=args.allow_unencrypted,
        decode=decode_printable,
    ) as client:
        if args.action != "watch":
            try:
                result = await getattr(client, args.action)(args.map, *args.data)
            except Unprintable as value:
                result = {"value_hex": value.data.hex()}
            print(json.dumps(result, default=repr))  # It escapes all but printable ASCII.
            return

        copy = await client.follow(args.map, encode(args.data[0]) if args.data else b"")
        while (event := await copy.events.get())["event"] != "unfollowed":
            print(json.dumps(event, separators=(",", ":"), default=repr), flush=True)
        raise HamokError(["Unfollowed", event["reason"]])


if __name__ == "__main__":
    try:
        with suppress(KeyboardInterrupt, BrokenPipeError):
            asyncio.run(main())
    except (HamokError, OSError) as failure:
        sys.exit(f"error: {failure}")
