FROM gcr.io/oss-fuzz-base/base-builder-rust
# The toolchain of the image is older than `rust-version`. The sanitizer needs a nightly one, and the image's
# script `compile` copies its sources.
ENV RUSTUP_TOOLCHAIN=nightly
RUN rustup toolchain install nightly --profile minimal --component rust-src --no-self-update \
    && cargo install --locked --force cargo-fuzz@0.13.2
COPY . $SRC/hamok
COPY .clusterfuzzlite/build.sh $SRC/
WORKDIR $SRC/hamok
