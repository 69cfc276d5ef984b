#!/usr/bin/env bash
# Builds all fuzz targets for ClusterFuzzLite, and copies them to $OUT with their seeds and the dictionary.
# Arguments go to `cargo fuzz build`.
set -euo pipefail
shopt -s nullglob
: "${OUT:?set it to the folder that receives the targets}"

# These targets run for long, so they are optimized fully.
export CARGO_PROFILE_RELEASE_OPT_LEVEL=${CARGO_PROFILE_RELEASE_OPT_LEVEL:-3}
export CARGO_PROFILE_RELEASE_LTO=${CARGO_PROFILE_RELEASE_LTO:-false}

# `--release` alone would remove the checks of the invariants and of overflows.
cargo fuzz build --release --debug-assertions "$@"

targets=$(cargo fuzz list)
for target in $targets; do
    cp "fuzz/target/$(uname -m)-unknown-linux-gnu/release/$target" "$OUT/"
    cp fuzz/numbers.dict "$OUT/$target.dict"
    # `fuzz/campaign.py` explains these options.
    printf '[libfuzzer]\nentropic = 0\nlen_control = 0\n' >"$OUT/$target.options"

    # A target that builds its own samples has no seeds.
    seeds=(fuzz/corpus/"$target"/seed-*)
    if [ "${#seeds[@]}" -gt 0 ]; then
        python3 -m zipfile --create "$OUT/${target}_seed_corpus.zip" "${seeds[@]}"
    fi
done
