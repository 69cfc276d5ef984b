# shellcheck shell=bash
# A part of `run`: checks the programs in the manual of the release with today's crates and npm package.

# Our crates, and those that the programs import besides.
crates=(hamok hamok_app hamok_server hamok_sim hamok_tokio futures_util serde tokio tokio_postgres tracing tracing_subscriber)

manual() {
    local folder=$copies/manual part
    extract "$folder"
    cd "$folder"

    # A page shows parts of these programs, and a test of the release compares each page with its programs.
    local programs=(examples/*.rs {sim,tokio}/examples/*.rs tokio/examples/*/*.rs tokio/tests/api/*.rs)
    programs+=(sim/tests/simulator/application/*.rs)
    sed -i -E -f "$root/tests/released/upgrade.sed" README.md docs/*.md js/README.md tests/released/manual.d.ts "${programs[@]}"
    sed -i -E -f "$root/tests/released/scaffolding.sed" "${programs[@]}"

    for part in "$@"; do
        "check_$part"
    done
}

check_rust() {
    use_libraries --example released_server

    # The blocks `rust` are doctests.
    local page
    for page in README.md docs/*.md; do
        [ "$page" != docs/simulator.md ] || continue
        echo "#[doc = include_str!(\"$page\")] mod $(tr 'A-Z/' a-z_ <<<"${page%.md}") {}"
    done >pages.rs
    rustdoc --test "${flags[@]}" pages.rs

    # Tests have copies of the blocks `rust,ignore`.
    CARGO_MANIFEST_DIR=$PWD/tokio rustc --test "${flags[@]}" --cfg 'feature="clients"' --cfg 'feature="redis"' \
        tokio/tests/api/main.rs -o copies
    ./copies

    check_types tokio/examples/{scores.rs,plain_store/main.rs,shop/main.rs} examples/adapter.rs
}

# The run that a seed gives is no part of the promise, so these programs are only compiled.
check_simulations() {
    use_libraries --example released_server --lib

    sed -i 's/^```rust$/&,no_run/' docs/simulator.md
    echo '#![doc = include_str!("docs/simulator.md")]' >simulator.rs
    rustdoc --test "${flags[@]}" simulator.rs

    check_types sim/examples/lost_update.rs

    # In a test, the adapter imports the simulator.
    flags+=(--test)
    echo 'mod auction; mod shop; mod support;' >sim/tests/simulator/application/mod.rs
    check_types sim/tests/simulator/application/mod.rs examples/adapter.rs
}

check_typescript() {
    [ -f "$root/js/dist/hamok.d.mts" ] || { echo 'build the package first: npm ci && npm run build, in js' >&2 && exit 2; }
    HAMOK_MANUAL=$PWD npm test --prefix "$root/js" -- test/manual.test.ts
}

# Builds today's crates, and sets the `flags` with which rustc finds them. The arguments go to cargo.
# As dependencies of another workspace, they would all be compiled a second time.
use_libraries() {
    local files file name
    files=$(cd "$root" && cargo build "${everything[@]}" "$@" --message-format json-render-diagnostics |
        grep -oP '[^"]*/build/[^"]*/lib[^"/]*\.(rlib|rmeta|so|dylib)(?=")')

    flags=(--edition 2024 --cap-lints allow)
    while read -r file; do
        flags+=(-L "dependency=${file%/*}")
        name=${file##*/lib}
        name=${name%-*}
        [[ " ${crates[*]} " != *" $name "* ]] || flags+=(--extern "$name=$file")
    done <<<"$files"
}

check_types() {
    local program
    for program in "$@"; do
        echo "checking $program"
        rustc "${flags[@]}" --emit metadata -o checked.rmeta "$program"
    done
}
