//! The chapter "The client protocol" agrees with the code, and suffices to write a client.

use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

use cbor4ii::core::Value as Item;
use cbor4ii::core::dec::Decode;
use cbor4ii::core::utils::SliceReader;
use hamok::clients::{Client, ClientInput, ClientOutput};
use hamok::embedding::RequestId;
use hamok::{Cbor, Collection, Map};

use crate::support::*;

const PAGE: &str = include_str!("../../../docs/client_protocol.md");

/// The number of fields of each struct, and of each variant as `Type::Variant`.
type Types = BTreeMap<String, usize>;

/// Splits at the commas outside of brackets.
fn parts(text: &str) -> Vec<&str> {
    let mut depth = 0;
    let parts = text.split(|it| {
        depth += i32::from("({[".contains(it)) - i32::from(")}]".contains(it));
        it == ',' && depth == 0
    });
    parts.map(str::trim).filter(|it| !it.is_empty()).collect()
}

/// Splits `Name(fields)` or `Name { fields }`. The fields after a semicolon are not sent.
fn variant(text: &str) -> (&str, usize) {
    let (name, rest) = text.split_once(['(', '{']).unwrap_or((text, " "));
    let fields = rest[..rest.len() - 1].split(';').next().unwrap_or_default();
    (name.trim(), parts(fields).len())
}

fn types_of_the_code() -> Result<Types> {
    let mut types = Types::new();
    for file in ["frames", "data"] {
        let code = fs::read_to_string(format!("../src/protocol/{file}.rs"))?;
        for (start, is_enum) in [("\nstructs! {\n", false), ("\nenums! {\n", true)] {
            for block in code.split(start).skip(1).filter_map(|it| it.split("\n}").next()) {
                // Each type ends a line.
                let block = format!("{block}\n").replace("}\n", "},\n");
                for text in parts(&block) {
                    let (name, body) = text.split_once(" {").ok_or(text)?;
                    if !is_enum {
                        types.insert(name.into(), variant(text).1);
                        continue;
                    }
                    let body = body[..body.len() - 1].split(" except ").next().unwrap_or_default();
                    for (it, fields) in
                        parts(body.trim_end().trim_end_matches(';')).into_iter().map(variant)
                    {
                        types.insert(format!("{}::{it}", name.trim_end_matches("Data")), fields);
                    }
                }
            }
        }
    }
    Ok(types)
}

fn types_of_the_page() -> Types {
    let mut types = Types::new();
    for table in PAGE.split("\n\n").filter(|it| it.starts_with('|')) {
        let mut rows = table
            .lines()
            .map(|row| row.split('|').map(|it| it.trim().trim_matches('`')).collect::<Vec<_>>());
        let header = rows.next().unwrap_or_default();
        let rows = rows.skip(1);
        if let Some(name) = header[1].strip_prefix("field of `") {
            types.insert(name.into(), rows.count());
        } else if header[1] == "type" {
            types.extend(rows.map(|row| (row[1].into(), variant(row[2]).1)));
        } else {
            let variants = rows.map(|row| variant(row[1]));
            types.extend(variants.map(|(it, fields)| (format!("{}::{it}", header[1]), fields)));
        }
    }
    types
}

#[test]
fn each_struct_and_variant_has_its_row_with_all_fields() -> Result {
    let (code, page) = (types_of_the_code()?, types_of_the_page());
    assert!(code.len() > 200, "{code:?}");
    let lacking: Vec<_> =
        code.iter().filter(|(name, fields)| page.get(*name) != Some(fields)).collect();
    assert!(lacking.is_empty(), "docs/client_protocol.md lacks {lacking:?}");
    // Other tables, such as those of rules, are not about a type.
    let is_of_enum = |name: &str| {
        name.rsplit_once(':').is_some_and(|it| code.keys().any(|known| known.starts_with(it.0)))
    };
    let stale: Vec<_> =
        page.keys().filter(|name| is_of_enum(name) && !code.contains_key(*name)).collect();
    assert!(stale.is_empty(), "src/protocol lacks {stale:?}");
    Ok(())
}

fn notation(item: &Item) -> String {
    if let Item::Array(items) = item {
        format!("[{}]", items.iter().map(notation).collect::<Vec<_>>().join(", "))
    } else if let Item::Bytes(bytes) = item {
        format!("h'{}'", hex::encode(bytes))
    } else {
        json!(item).to_string()
    }
}

/// Returns the frames of the example, each with whether the client sends it.
fn frames() -> Result<Vec<(bool, Vec<u8>)>> {
    let example = PAGE.split("```text\n").nth(1).and_then(|it| it.split("```").next());
    let mut frames: Vec<(bool, Vec<u8>)> = Vec::new();
    for message in example.ok_or("no example")?.replace("\n      ", "\t").lines() {
        let (text, bytes) = message.split_once('\t').ok_or(message)?;
        let bytes = hex::decode(bytes.replace([' ', '\t'], ""))?;
        assert_eq!(notation(&Item::decode(&mut SliceReader::new(&bytes))?), text[2..]);
        match frames.last_mut().filter(|_| text.starts_with(' ')) {
            Some((_, frame)) => frame.extend(bytes),
            None => frames.push((text.starts_with('>'), bytes)),
        }
    }
    Ok(frames)
}

#[test]
fn the_client_of_rust_exchanges_the_bytes_of_the_example() -> Result {
    const SCORES: Map<String, u64, Cbor> = Map::new("scores");
    let (mut client, mut outputs, frames) = (Client::new(1, 0), Vec::new(), frames()?);
    let ((follow, _), (set, ticket)) =
        (SCORES.follow().into_parts()?, SCORES.set("ada", 7).into_parts()?);
    let mut step = |input| client.step(Duration::ZERO, [input], &mut outputs);
    step(ClientInput::Request(RequestId::new(1), follow));
    step(ClientInput::Opened(1, "secret".into()));
    let mut set = Some(ClientInput::Request(RequestId::new(2), set));
    for (number, (_, frame)) in frames.iter().filter(|it| !it.0).enumerate() {
        step(ClientInput::Received(1, frame.clone().into()));
        set.take_if(|_| number == 2).map(&mut step);
    }
    let (mut sent, mut last_reply, mut changes) = (Vec::new(), None, Vec::new());
    for output in outputs {
        if let ClientOutput::Send(frame) = output {
            sent.push((true, frame.to_vec()));
        } else if let ClientOutput::Reply(reply) = output {
            last_reply = Some(reply);
        } else if let ClientOutput::Event(hamok::events::Event::Changed(change)) = output {
            changes.extend(SCORES.event(&change).transpose()?);
        }
    }
    assert_eq!(sent, frames.into_iter().filter(|it| it.0).collect::<Vec<_>>());
    assert_eq!(ticket.redeem(last_reply.ok_or("no reply")?)?, None);
    assert_eq!(changes, [hamok::events::MapEvent::Insert { key: "ada".into(), value: 7 }]);
    Ok(())
}

#[test]
fn the_client_in_python_continues_while_each_server_is_killed() {
    let commands = r#"
        fresh; ALL=127.0.0.1:7501,127.0.0.1:7502,127.0.0.1:7503
        $client get $ALL players ada | grep -x '{"level": 7}'
        $client set $ALL players '["b", 1]' '{"b": 0.1, "aa": 2.0}'
        hamok get $ALL players '["b", 1]' | grep -x '{"aa":2,"b":0.1}'

        $client watch $ALL counts >python.lines &
        hamok watch $ALL counts >rust.lines &
        until grep contents python.lines && grep contents rust.lines; do sleep 0.1; done
        python3 CLI/tests/operation/count.py $ALL >count & counter=$!
        counts() { n=$(wc -l <rust.lines); until [ $(wc -l <rust.lines) -gt $((n + 3)) ]; do kill -0 $counter; sleep 0.1; done; }
        for s in 1 2 3; do
            counts; kill -9 ${PIDS[$s]}; exits 137 wait ${PIDS[$s]}
            counts; start $s; healthy $s 3
        done
        touch done; wait $counter
        for file in python.lines rust.lines; do
            until grep "\"value\":$(<count)}" $file; do sleep 0.1; done
            grep -oP '"value":\K\d+' $file | diff - <(seq $(<count))
        done"#;
    with_python("bash", commands);
}

#[test]
fn the_client_in_python_leaves_no_result_unless_it_is_killed() {
    // Each `set` returns the value before it. Only the last client, whose result is the small one, is killed.
    let commands = r#"
        fresh
        for size in 50000 50000 1000; do
            python3 -m hamok_client set 127.0.0.1:7501 texts a "\"$(printf "%${size}s")\"" >/dev/null
        done
        python3 CLI/tests/operation/killed.py 127.0.0.1:7501

        kept() { curl -s 127.0.0.1:8401/metrics | grep -oP '^hamok_client_result_bytes \K\d+'; }
        until [ $(kept) -ge 1000 ] && [ $(kept) -lt 2000 ]; do sleep 0.1; done"#;
    with_python("bash", commands);
}

#[test]
fn the_client_in_python_prints_any_value_with_each_supported_version() {
    // `.ci/setup` installs further versions into the folders of this variable.
    with_python(
        "bash",
        r#"
        SEEDS=127.0.0.1:7401; start 1; healthy 1 1; URL=ws://127.0.0.1:7501/a/path
        python3 CLI/tests/operation/hard_values.py $URL
        for packages in none ${HAMOK_PYTHON_PACKAGES:+"$HAMOK_PYTHON_PACKAGES"/*}; do
            PYTHONPATH=CLI/examples:$packages; : >printed
            $client watch $URL values >>printed &
            until [ $(wc -l <printed) = 12 ]; do kill -0 $!; sleep 0.1; done; kill $!
            for key in 0 2 10; do $client get $URL values $key >>printed; done
            grep -Fx '"\u001b[2J\u007f\u009b\u202e\n"' printed; grep -Fx '{"value_hex": "8200"}' printed
            exits 1 env LC_ALL=C grep '[^ -~]' printed
        done
        exits 1 $client add $URL values 2 2>errors; grep '^error: .*NotAnInteger' errors"#,
    );
}

#[test]
fn the_client_in_python_names_the_versions_that_it_needs() {
    with_python(
        "bash",
        r#"
        mkdir websockets-14.2.dist-info; echo 'Version: 14.2' >websockets-14.2.dist-info/METADATA
        exits 1 $client --help 2>errors; grep '^error: websockets 14.2 is too old' errors
        grep -F "$(grep -o 'pip install.*' errors)" CLI/examples/hamok_client.py"#,
    );
}

#[test]
fn the_client_in_python_needs_a_setting_to_send_its_token_unencrypted() {
    with_python(
        "unshare --net bash",
        r#"
        ip link set lo up; ip address add 192.0.2.1 dev lo
        hamok serve --clients 192.0.2.1:7501 --unencrypted-clients & healthy 1 1
        fails() { exits 1 $client get $1 scores ada 2>errors; grep "^error: .*$2" errors; }
        fails 192.0.2.1:7501 --allow-unencrypted; fails ws://192.0.2.1:7501/127.0.0.1:1 --allow-unencrypted
        fails http://127.0.0.1 InvalidAddress
        fails ws://ada:hunter2@127.0.0.1 InvalidAddress; exits 1 grep hunter2 errors

        sed 's/$/ \r/' hamok.tokens | iconv -t UTF-16 >saved; TOKEN=$(<hamok.tokens); rm hamok.tokens
        $client set ws://192.0.2.1:7501/hamok scores ada 7 --allow-unencrypted --token-file - <saved
        HAMOK_TOKEN=$TOKEN $client get 192.0.2.1:7501 scores ada --allow-unencrypted | grep -x 7"#,
    );
}

#[test]
fn the_client_in_python_verifies_the_certificates_of_the_manual_strictly() {
    // Python sets this flag by itself from 3.13 on.
    let commands = r#"
        SEEDS=127.0.0.1:7401; start 1 --clients-cert tls/server.crt --clients-key tls/server.key; healthy 1 1
        python3 -c 'import asyncio, ssl, hamok_client as client
tls = ssl.create_default_context(cafile="tls/servers.crt")
tls.verify_flags |= ssl.VERIFY_X509_STRICT
client.create_default_context = lambda cafile: tls
asyncio.run(client.main())' set 127.0.0.1:7501 scores ada 7 --ca tls/servers.crt
        SSL_CERT_FILE=tls/servers.crt $client get wss://127.0.0.1:7501/hamok scores ada | grep -x 7"#;
    with_python("bash", &[certificate_recipe(), commands].concat());
}

#[track_caller]
fn with_python(shell: &str, commands: &str) {
    let setup = "export PYTHONPATH=CLI/examples PYTHONDONTWRITEBYTECODE=1; client='python3 -m hamok_client'\n";
    let folder = concat!("'", env!("CARGO_MANIFEST_DIR"), "'");
    if can("python3 -c 'import cbor2, websockets.asyncio.client; from typing import Self'") {
        passes(shell, &[setup, commands].concat().replace("CLI", folder));
    }
}
