#!/usr/bin/env bash
# Builds all fuzz targets for ClusterFuzzLite, with their seeds and dictionaries.
set -euo pipefail

cargo fuzz build --release
for target in $(cargo fuzz list); do
    cp "fuzz/target/x86_64-unknown-linux-gnu/release/$target" "$OUT/"
    # A target that builds its own samples has no seeds.
    if compgen -G "fuzz/corpus/$target/seed-*" >/dev/null; then
        zip --quiet --junk-paths "$OUT/${target}_seed_corpus.zip" fuzz/corpus/"$target"/seed-*
    fi
done
for target in admin connection envelope step stored; do
    cp fuzz/numbers.dict "$OUT/$target.dict"
done
