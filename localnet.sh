#!/bin/sh
# Start three validators from one genesis and stay with them; Ctrl-C stops all. See `./localnet.sh --help`.
# Without --dir they live in the checkout's `localnet/`, wherever this is called; a --dir is the caller's.
case $0 in */*) SUNDOG_CALLED_AS=$0 ;; *) SUNDOG_CALLED_AS=./$0 ;; esac
SUNDOG_CALLED_IN=$(pwd)
export SUNDOG_CALLED_AS SUNDOG_CALLED_IN
cd "$(dirname "$0")" || exit 1

refuse() {
    printf 'error: %s\n' "$1" >&2
    exit 1
}

needed=$(sed -n 's/^rust-version = "1\.\([0-9]*\).*/\1/p' Cargo.toml)
if ! command -v cargo >/dev/null || ! found=$("${RUSTC:-rustc}" --version); then
    refuse "Sundog needs Rust 1.$needed or newer; install it from https://rustup.rs, and open a new terminal"
fi
found=${found#rustc 1.}
if [ "${found%%.*}" -lt "$needed" ]; then
    refuse "Sundog needs Rust 1.$needed or newer, but this is 1.${found%% *}; install rustup from https://rustup.rs if you \
lack it, and run \`rustup update stable && rustup override set stable\` in $PWD"
fi

if [ ! -x "${CARGO_TARGET_DIR:-target}/release/sundog" ]; then
    # A Mac without the developer tools has a `cc` that only fails.
    if ! ${CC:-cc} --version >/dev/null 2>&1; then
        refuse "Sundog needs a C compiler, but \`${CC:-cc}\` does not run; install one with \`xcode-select --install\` on macOS, \
\`sudo apt install build-essential\` on Debian or Ubuntu, or \`sudo dnf install gcc\` on Fedora"
    fi
    echo "The first build takes 15 to 20 minutes on two cores, less on more, and 2 GB of disk. Later starts take a second." >&2
fi
exec cargo run --release -- localnet "$@"
