//! The commands that the README shows beside its server run against that server.

use std::path::Path;

use crate::support::*;

const README: &str = include_str!("../../../README.md");

#[test]
fn the_three_servers_print_the_score_that_the_command_sets() {
    let section = README.split("\n## ").find(|text| text.starts_with("A server"));
    let mut blocks = section.expect("the section exists").split("```");
    let block = blocks.find_map(|block| block.strip_prefix("sh\n")).expect("it has commands");
    let lines: Vec<_> = block.lines().collect();
    let [token, first, second, third, client] = lines[..] else {
        panic!("expected five lines: {block}")
    };

    // `cargo build --features clients --example scores` builds it.
    let example = Path::new(HAMOK).with_file_name("examples/scores");
    let example = example.display();
    let commands = format!(
        r#"ip link set lo up
        cargo() {{
            case "$*" in
            'run --features clients --example scores -- '*) exec '{example}' "${{@:7}}" ;;
            'run -p hamok-cli -- '*) hamok "${{@:5}}" ;;
            *) false ;;
            esac
        }}
        unset HAMOK_TOKEN; {token}
        {first} >1.log &
        {second} >2.log &
        {third} >3.log &
        for server in 1 2 3; do logged $server '^[1-3] scores$'; done
        {client}
        for server in 1 2 3; do logged $server 'Insert {{ key: "ada", value: 9 }}'; done"#
    );

    // The addresses are fixed, so the servers get their own network.
    if can(&format!("test -x '{example}'")) {
        passes("unshare --map-root-user --net bash", &commands);
    }
}
