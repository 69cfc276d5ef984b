//! An operator sees which restart is the last one of an upgrade.

use crate::support::*;

#[test]
fn each_server_shows_its_release_and_logs_the_switch_of_its_group() {
    let latest = format!("latest={}", hamok::Config::LATEST_VERSION);
    let commands = r#"
        release=$(hamok --version | cut -d ' ' -f 2)
        SEEDS=127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403
        for n in 1 2 3; do start $n --newest-version 6; done; healthy 1 3
        head -n 1 1.log | grep "release=\"$release\" newest_version=6 data=\"$PWD/data/1\""

        for n in 1 2; do stop $n; start $n; healthy $n 3; done
        hamok status 127.0.0.1:7401 >shown
        grep '^format version  6' shown; grep -E "^127.0.0.1:7402 .* $release +$latest$" shown
        grep -E "^127.0.0.1:7403 .* $release +6$" shown
        hamok status 127.0.0.1:7403 --json | grep "\"newest_version\":$latest,\"release\":\"$release\""
        until curl -fsS 127.0.0.1:8401/metrics >metrics && grep '^hamok_format_version 6' metrics; do sleep 0.2; done
        grep "^hamok_newest_format_version $latest" metrics; grep "^hamok_build_info{release=\"$release\"} 1" metrics

        switch="switched its version.*format_version=$latest"
        exits 1 grep switched 1.log 2.log 3.log
        stop 3
        exits 5 hamok members 127.0.0.1:7401 remove 127.0.0.1:7403 2>plan; grep "switches to format version $latest" plan
        start 3
        for n in 1 2 3; do logged $n "$switch"; done

        SEEDS=127.0.0.1:7404; start 4; healthy 4 1; hamok set 127.0.0.1:7504 m k 1
        exits 1 grep switched 4.log"#;
    passes("bash", &[&latest, commands].concat());
}
