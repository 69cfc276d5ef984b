//! The overview and the examples of `--help`, and the subcommands `completion` and `man`.

use std::io::{Write, stdout};
use std::path::Path;

use clap::Command;
use clap_complete::Shell;

use crate::console::unless_closed;
use crate::exit::{CODES, Code, Failure, Result};

/// Each subcommand with its examples, under its heading. Those for data assume HAMOK_URL, and the others HAMOK_ADDRESS.
const GROUPS: &[(&str, &[(&str, &str)])] = &[
    ("Run a server", &[("serve", SERVE)]),
    (
        "Maps",
        &[
            (
                "get",
                "get scores ada\nget config --prefix /app/ --keys --limit 10\nget files logo --bytes >logo.png",
            ),
            (
                "set",
                "set scores ada 7\nset --literal -- phones \"$name\" \"$number\"\nset files logo - --bytes <logo.png",
            ),
            ("delete", "delete scores ada bob\ndelete config --prefix /app/ --yes"),
            ("add", "add visits today 5"),
            ("expire", "expire sessions ada 2h"),
            ("ttl", "ttl sessions ada"),
            ("count", "count config --prefix /app/"),
            ("watch", "watch config --prefix /app/ | grep -m1 update"),
            ("index", "index config"),
        ],
    ),
    (
        "Queues, events and jobs",
        &[
            ("push", "push tasks wash dry"),
            ("pop", "pop tasks --raw"),
            ("publish", "publish chat news hello"),
            ("subscribe", "subscribe chat news"),
            ("jobs", "jobs mails --failed"),
            ("retry", "retry mails --all"),
        ],
    ),
    (
        "Locks",
        &[
            ("lock", "lock migration -- ./migrate.sh\nlock nightly --wait 0 -E 75 -- ./report.sh"),
            ("holder", "holder nightly"),
        ],
    ),
    (
        "Backups and files",
        &[
            ("backup", "backup 10.0.0.1:7401,10.0.0.2:7401 monday.hamok"),
            ("restore", "restore monday.hamok data"),
            ("recover", "recover data"),
            ("inspect", "inspect monday.hamok"),
            ("dump", "dump monday.hamok --collection scores >scores.jsonl"),
            ("import", "import scores.jsonl --collection scores"),
        ],
    ),
    (
        "Administer a group",
        &[
            ("status", "status --voters 3 --wait 1min"),
            ("members", "members 10.0.0.1:7401 remove 10.0.0.3:7401"),
            ("transfer", "transfer 10.0.0.1:7401 10.0.0.2:7401"),
            ("collections", "collections 10.0.0.1:7401 drop scores"),
            ("limit", "limit 500MB"),
            ("snapshot", "snapshot 10.0.0.1:7401"),
        ],
    ),
    (
        "Set up the shell",
        &[
            ("completion", "completion bash >~/.local/share/bash-completion/completions/hamok"),
            ("man", "man ~/.local/share/man/man1"),
        ],
    ),
];

const SERVE: &str =
    "serve\nserve --address 127.0.0.1:7401 --seeds 127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403";

const FIRST_STEPS: &str = "Examples:
  hamok serve &
  export HAMOK_URL=127.0.0.1:7501 HAMOK_ADDRESS=127.0.0.1:7401
  hamok status --wait 1min
  hamok set scores ada 7
  hamok get scores ada
  hamok lock nightly -- echo done

The --help of each subcommand has its rules, and examples that assume these variables.";

/// Groups the subcommands, and adds their examples.
pub(crate) fn complete(mut command: Command) -> Command {
    let style = *command.get_styles().get_header();
    let literal = *command.get_styles().get_literal();

    let mut overview = String::new();
    for (heading, subcommands) in GROUPS {
        overview += &format!("{style}{heading}:{style:#}\n");
        for (name, _) in *subcommands {
            let about = command.find_subcommand(name).and_then(Command::get_about);
            let about = about.expect("each listed subcommand has a summary");
            overview += &format!("  {literal}{name:12}{literal:#} {about}\n");
        }
        overview += "\n";
    }

    command = command.mut_subcommands(|subcommand| {
        let mut all = GROUPS.iter().flat_map(|(_, subcommands)| *subcommands);
        let found = all.find(|(name, _)| *name == subcommand.get_name());
        let (_, examples) = found.expect("each subcommand is listed");
        let lines: String = examples.lines().map(|line| format!("\n  hamok {line}")).collect();
        subcommand.after_help(format!("Examples:{lines}"))
    });
    command.after_help(format!("{FIRST_STEPS}\n\n{CODES}")).help_template(format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{overview}{style}Options:{style:#}\n\
         {{options}}{{after-help}}"
    ))
}

pub(crate) fn completion(mut command: Command, shell: Shell) -> Result {
    // The generator panics if a write fails.
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut command, "hamok", &mut script);
    unless_closed(stdout().write_all(&script))
}

pub(crate) fn manual(command: Command, folder: Option<&Path>) -> Result {
    let Some(folder) = folder else {
        return unless_closed(clap_mangen::Man::new(command).render(&mut stdout()));
    };

    let written =
        std::fs::create_dir_all(folder).and_then(|()| clap_mangen::generate_to(command, folder));
    written.map_err(|error| Failure::from(error).at(&folder.to_string_lossy()))?;
    Ok(Code::Done)
}
