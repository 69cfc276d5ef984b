//! The commands on the page for users of Redis and etcd print what the page shows.

use crate::support::*;

const PAGE: &str = include_str!("../../../docs/coming_from_other_systems.md");

#[test]
fn each_of_the_twenty_commands_prints_its_result() {
    let setup = PAGE.split("```").find_map(|block| block.strip_prefix("sh\n")).expect("a block");
    let rows: Vec<_> = PAGE.lines().filter_map(|line| line.split_once("| `hamok ")).collect();
    assert_eq!(rows.len(), 20);

    let mut commands = format!("unset HAMOK_URL HAMOK_ADDRESS; {setup}");
    let mut final_checks = String::from("hamok dump monday.hamok | grep dry\n");
    for (row, (_, cells)) in rows.iter().enumerate() {
        let (line, output) = cells.trim_end_matches("` |").split_once("` | `").expect("two cells");
        let pattern = output.replace('…', "'*'");
        commands += &format!("check_{row}() {{ [[ $(<out{row}) == '{pattern}' ]]; }}\n");

        if let Some(line) = line.strip_suffix('&') {
            commands += &format!("hamok {line} >out{row} 2>err{row} &\n");
            commands += &format!("await grep -qE 'contents|Subscribed' out{row} err{row}\n");
            final_checks += &format!("await check_{row}\n");
        } else {
            commands += &format!("hamok {line} >out{row}; check_{row}\n");
        }
    }
    with_server(&(commands + &final_checks));
}
