# Shared by .ci/run and .ci/full: the build settings, and installing what a bare machine lacks.

# The build is the one that users get. This wrapper only adds lints to it.
export CARGO_INCREMENTAL=0 RUSTC_WORKSPACE_WRAPPER="$PWD/.ci/rustc"
# The allocation test's counts were taken with the SVM's JIT, which only x86-64 has.
if [ "$(uname -m)" = x86_64 ]; then export SUNDOG_EXACT_ALLOCATIONS=1; fi

step() {
    printf '\n=== %s (%d s)\n' "$*" "$SECONDS"
    "$@"
}

apt() {
    local root=(env)
    [ "$(id -u)" = 0 ] || root=(sudo env)
    "${root[@]}" apt-get update -qq
    "${root[@]}" DEBIAN_FRONTEND=noninteractive apt-get install -qq --yes --no-install-recommends "$@" >/dev/null
}

require_node() {
    local found
    found=$(node --version 2>/dev/null) || found=none
    if [[ $found =~ ^v([0-9]+) ]] && ((BASH_REMATCH[1] >= 26)) && command -v npm >/dev/null; then return; fi
    echo "these checks need Node 26 or later with npm (node here: $found); install it from https://nodejs.org" >&2
    return 1
}

install_from_conda() {
    local program=$1 package=$2
    local tools=$PWD/target/$program-tools
    export PATH=$PATH:$tools/bin
    command -v "$program" >/dev/null && return
    if ! command -v micromamba >/dev/null; then
        echo "the chart's checks need $program; install it, or micromamba, which can fetch it" >&2
        return 1
    fi
    micromamba create --quiet --yes --prefix "$tools" -c conda-forge "$package"
}

install_helm() {
    install_from_conda helm kubernetes-helm
}

tools() {
    require_node
    command -v cc >/dev/null || apt build-essential
    python3 -c 'import ensurepip, venv' 2>/dev/null || apt python3-venv
    cargo --version
    python3 --version
    echo "node $(node --version), npm $(npm --version)"
}
