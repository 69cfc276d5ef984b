# shellcheck shell=bash
# A part of `run`. It creates these folders in `target/released`:
#
#   0.1.0, …       the sources of each release
#   workspace      the programs of the latest release on today's crates, and a server on the crates of each release
#   target         what cargo builds in that workspace

# All features of `hamok-tokio` in the latest release.
features='["clients", "postgres-tls", "redis-tls"]'

# The released tests of the commands are compiled with the paths of today's commands.
in_workspace() {
    (cd "$copies/workspace" && env CARGO_TARGET_DIR="$copies/target" CARGO_BIN_EXE_hamok="$built/hamok" \
        "CARGO_BIN_EXE_hamok-sim=$built/hamok-sim" cargo "$@")
}

prepare() {
    mkdir -p "$built" "$CARGO_TARGET_DIR/debug"
    (
        flock 9
        inputs=$(echo "$root" "${commits[@]}" && cat Cargo.{toml,lock} tests/released/workspace.sh tokio/tests/released/*.rs)
        inputs=$(sha256sum <<<"$inputs")
        if [ "$inputs" != "$(cat "$copies/inputs" 2>/dev/null)" ]; then
            rm -f "$copies/inputs"
            write_workspace
            echo "$inputs" >"$copies/inputs"
        fi
        copy_dependencies
    ) 9>"$copies/lock"
}

# Released programs have the same names as today's, and would replace them in a shared target folder. So compiled
# dependencies are copied, in one direction. The locks are those of cargo.
copy_dependencies() (
    cd "$CARGO_TARGET_DIR/debug"
    shopt -s nullglob
    exec 7>>.cargo-lock 8>>"$built/.cargo-lock"
    flock 7
    flock 8
    printf '%s\n' build/*/* | sed '/hamok/d; /^$/d' |
        tar -c --format=posix -T - | tar -x --skip-old-files -C "$built"
)

write_workspace() {
    local workspace=$copies/workspace members='baseline", "documentation'
    rm -rf "$workspace"
    extract "$latest" "$workspace"
    write_documentation "$workspace/documentation"
    write_baseline "$workspace/baseline"
    for version in "${!commits[@]}"; do
        rm -rf "${copies:?}/$version"
        extract "$version" "$copies/$version"
        # The manifests of 0.1.1 have the number 0.1.0, and cargo must tell the releases apart.
        sed -i "s/^version = \"0.1.0\"/version = \"$version\"/" "$copies/$version/Cargo.toml"
        write_server "$version" "$workspace/server-$version"
        members+="\", \"server-$version"
    done

    cd "$workspace"
    # Only the programs are compiled. Their tests read the sources, the manual, and the recordings of all format versions.
    echo '//! The library is a dependency.' | tee {.,app,server,sim,tokio}/src/lib.rs >/dev/null
    rm -r tests/released
    ln -s "$root/tests/released" tests/released
    # Since Rust 1.100, tests are three folders further from the examples.
    sed -i 's/test.ancestors().nth(2)/test.ancestors().nth(5)/' tokio/tests/processes/examples.rs
    use_todays_crates
    sed -i "s/^members = \[/&\"$members\", /; /^\[profile/,\$d" Cargo.toml
    awk '/^\[/ { is_profile = /^\[profile/ } is_profile' "$root/Cargo.toml" >>Cargo.toml
    # Today's versions of all dependencies, and the released versions of those that are no longer used.
    awk -v RS= -v ORS='\n\n' '{ split($7, version, "."); key = $4 version[1] }
        NR == FNR { seen[key]; print; next } /\nsource = / && !(key in seen)' \
        "$root/Cargo.lock" "$copies/$latest/Cargo.lock" >Cargo.lock
    cd "$root"
}

extract() {
    mkdir -p "$2"
    git archive "${commits[$1]}" | tar -x -C "$2"
}

# The manifests stay those of the release, so its programs keep their own dependencies.
use_todays_crates() {
    # With all dev-dependencies and features always on, each dependency is compiled once, as for `cargo test`.
    sed -i -E "
        s/^\[dev-dependencies\]/[target.'cfg(all())'.dependencies]/
        s#^(hamok = .*path = )\"[^\"]*\"#\1\"$root\"#
        s#^(hamok-(app|server|sim|tokio) = .*path = )\"[^\"]*\"#\1\"$root/\2\"#
        s#^(hamok-future = .*path = )\"[^\"]*\"#\1\"$root/app/future\"#
        s/^name = \"(hamok(-app|-future|-server|-sim|-tokio)?)\"/name = \"released-\1\"/
    " {.,app,app/future,benches,cli,examples,js/engine,server,sim,tokio}/Cargo.toml
    # Cargo would build the released commands for their tests, which use today's. As examples, they are only checked.
    sed -i 's/^\[\[bin\]\]/[[example]]/; /^\[package\]/a autobins = false' {cli,sim}/Cargo.toml
    sed -i "/^\[dependencies\]/a hamok.path = \"$root\"" Cargo.toml
    sed -i "/^\[dependencies\]/a hamok-app.path = \"$root/app\"" app/Cargo.toml
    sed -i "/^\[dependencies\]/a hamok-sim.path = \"$root/sim\"" sim/Cargo.toml
    sed -i "/^\[dependencies\]/a hamok-tokio = { path = \"$root/tokio\", features = $features }" tokio/Cargo.toml
    sed -i "/^\[features\]/a default = $features" tokio/Cargo.toml
    sed -i '/^\[features\]/a default = ["quic", "tokio"]' examples/Cargo.toml
    sed -i '/^\[features\]/a default = ["server"]' js/engine/Cargo.toml
}

manifest() {
    printf '%s\n' '[package]' "name = \"$1\"" 'edition = "2024"' '[dependencies]' \
        'futures-util = { version = "0.3", default-features = false }' 'serde = "1"' 'tokio = "1"'
}

# A package whose doctests are the programs in the manual and in the comments of the latest release.
write_documentation() {
    mkdir -p "$1/src"
    {
        manifest documentation
        echo 'tracing-subscriber = "0.3"'
        echo "hamok.path = \"$root\""
        for crate in app server sim tokio; do echo "hamok-$crate.path = \"$root/$crate\""; done
    } >"$1/Cargo.toml"
    git grep -hE '^\s*//[/!]' "${commits[$latest]}" -- {.,app,server,sim,tokio}/src | sed -E 's#^\s*//[/!] ?##' |
        awk '/^```/ { inside = !inside; print; next } inside' >"$1/src/comments.md"
    cp "$1"/../docs/*.md "$1/src"
    cp "$1/../README.md" "$1/src/front_page.md"
    for page in $(basename -s .md "$1"/src/*.md); do
        echo "#[cfg(doctest)] #[doc = include_str!(\"$page.md\")] mod ${page,,} {}"
    done >"$1/src/lib.rs"
}

# A package through which `run api` reaches all crates of the latest release, with all features.
write_baseline() {
    mkdir -p "$1/src"
    {
        manifest baseline
        echo "hamok-sim.path = \"$copies/$latest/sim\""
        echo "hamok-tokio = { path = \"$copies/$latest/tokio\", features = $features }"
    } >"$1/Cargo.toml"
    touch "$1/src/lib.rs"
}

write_server() {
    local version=$1 folder=$2
    mkdir -p "$folder/src"
    {
        manifest "server-${commits[$version]}"
        echo "hamok.path = \"$copies/$version\""
        echo "hamok-tokio.path = \"$copies/$version/tokio\""
        echo '[features]'
        case $version in
        0.1.0 | 0.1.1) echo 'clients = []' ;;
        *) printf '%s\n' 'clients = ["hamok-tokio/clients"]' 'default = ["clients"]' ;;
        esac
    } >"$folder/Cargo.toml"
    cp tokio/tests/released/{contents,format_3,format_4,format_5,format_6,format_7}.rs "$folder/src"
    cp tokio/tests/released/server.rs "$folder/src/main.rs"
    [ "$version" != 0.1.0 ] || cp tokio/tests/released/without_format_3.rs "$folder/src/format_3.rs"
    [ "$version" != 0.1.2 ] || cp tokio/tests/released/without_commands.rs "$folder/src/format_5.rs"
    [[ $version != 0.1.[23] ]] || cp tokio/tests/released/without_commands.rs "$folder/src/format_6.rs"
    [[ $version != 0.1.[234] ]] || cp tokio/tests/released/without_commands.rs "$folder/src/format_7.rs"
}
