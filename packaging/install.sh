#!/bin/sh
# Installs Hyperspace for the current user. Does not require root.
#   curl -fsSL @URL@/install.sh | sh
#   curl -fsSL @URL@/install.sh | sh -s -- --uninstall
#   sh install.sh --from artifacts/hyperspace
# Files are installed in ~/.local/share/hyperspace and linked from ~/.local/bin. Peer data (~/.hyperspace) is kept.
set -eu

[ -d "${HOME:-}" ] || { echo "install.sh: The home directory '${HOME:-}' does not exist. Set HOME to a writable directory." >&2 && exit 1; }
data=${HYPERSPACE_DATA:-$HOME/.hyperspace}
programs=$HOME/.local/share/hyperspace
bin=$HOME/.local/bin
link=$bin/hyperspace

main() {
    case ${1:-} in
        "") install_release ;;
        --from) install_folder "${2:-}" ;;
        --uninstall) uninstall ;;
        *) fail "Unknown option '$1'. Run with no options to install, with --from FOLDER to install a local build, or with --uninstall to uninstall." ;;
    esac
}

install_release() {
    url=${HYPERSPACE_DOWNLOAD_URL:-@URL@}
    case $url in
        *://*) ;;
        *) fail "No download URL. Set HYPERSPACE_DOWNLOAD_URL to the URL of the directory that contains SHA256SUMS and the archives." ;;
    esac
    runtime=$(runtime)
    prepare
    fetch SHA256SUMS
    entry=$(grep -- "hyperspace-.*[0-9]-$runtime\.tar\.gz\$" "$temporary/SHA256SUMS" | tail -n 1)
    [ -n "$entry" ] || fail "No build for $runtime at $url. Install with the .NET 11 SDK instead: dotnet tool install --global hyperspace"
    sum=${entry%% *}
    name=${entry##* }
    name=${name%.tar.gz}

    # Each build has its own directory, so a running peer keeps its files during an upgrade.
    new=$programs/$name-$(printf %.8s "$sum")
    if [ ! -d "$new" ]; then
        say "Downloading $name"
        fetch "$name.tar.gz"
        [ "$(sha256 "$temporary/$name.tar.gz")" = "$sum" ] ||
            fail "The checksum of $name.tar.gz does not match SHA256SUMS: the download is corrupt or was modified. Nothing was installed. Try again."
        tar -xzf "$temporary/$name.tar.gz" -C "$temporary"
        keep "$temporary/$name"
    fi
    activate
}

install_folder() {
    [ -x "$1/hyperspace" ] || fail "The folder '$1' holds no build. Create one with: dotnet fsi build.fsx -- pack"
    prepare
    name=hyperspace-local
    new=$programs/$name-$(find "$1/" -type f -exec cat {} + | sha256 - | cut -c 1-8)
    if [ ! -d "$new" ]; then
        cp -R "$1/." "$temporary/$name"
        keep "$temporary/$name"
    fi
    activate
}

prepare() {
    if { [ -e "$link" ] || [ -L "$link" ]; } && ! is_our_link; then
        fail "$link already exists and was not created by this script. Remove it first."
    fi

    if ! { mkdir -p "$programs" "$bin" 2>/dev/null && [ -w "$programs" ] && [ -w "$bin" ]; }; then
        fail "Cannot write to $programs or $bin. Make them writable for $(id -un); sudo is not needed."
    fi
    temporary=$(mktemp -d "$programs/.new.XXXXXX")
    trap 'rm -rf "$temporary"' EXIT
}

# Moves a build to $new, if it starts.
keep() {
    "$1/hyperspace" --version >"$temporary/output" 2>&1 || fail "hyperspace failed to start on this system: $(head -n 3 "$temporary/output")"
    mv "$1" "$new"
}

activate() {
    old=$(readlink "$link" || true)
    ln -s "$new/hyperspace" "$temporary/link"
    mv -f "$temporary/link" "$link"
    say "Installed $name at $link"
    restart_peer
    for folder in "$programs"/*/; do
        folder=${folder%/}
        [ "$folder" = "$new" ] || [ "$folder/hyperspace" = "$old" ] || is_in_use "$folder" || rm -rf "$folder"
    done
    add_to_path
}

# A peer that the user started by hand keeps running, unless it is too old to serve the new program.
restart_peer() {
    if [ -x "$old" ] && [ -e "$data/api-url" ] && ! "$link" circle list >/dev/null 2>&1 && "$old" stop >/dev/null 2>&1; then
        "$link" start --autostart --detach || say "The peer did not restart. Run: $link doctor"
    fi
    "$link" setup --refresh || say "The peer was not moved to the new version. Run: $link doctor"
}

# Peers and agents' MCP servers load files for as long as they run. A folder is kept if the processes cannot be listed.
is_in_use() {
    running=$(ls -l /proc/[0-9]*/exe 2>/dev/null || true)
    [ -n "$running" ] || running=$(PATH=$PATH:/usr/sbin lsof -a -u "$(id -u)" -d txt -Fn 2>/dev/null || true)
    case $running in
        "" | *"/${1##*/}/"*) ;;
        *) return 1 ;;
    esac
}

uninstall() {
    if is_our_link; then
        "$link" uninstall --yes || fail "The program was kept. Fix the problem above and try again, or delete $link and $programs."
        rm -f "$link"
    fi
    rm -rf "$programs"
    say "Removed the program from $programs."

    # Remove the PATH line only if the directory is empty, because other programs may depend on it.
    profile
    if [ -f "$profile" ] && grep -qxF "$line" "$profile" && rmdir "$bin" 2>/dev/null; then
        filtered=$(mktemp)
        grep -vxF "$line" "$profile" >"$filtered" || true
        cat "$filtered" >"$profile"
        rm "$filtered"
        say "Removed the PATH entry for $bin from $profile."
    fi
}

# Sets $profile to the shell's startup file, and $line to the command that adds $bin to the PATH.
profile() {
    line="export PATH=\"\$HOME/.local/bin:\$PATH\" # hyperspace"
    shell=${SHELL:-$(getent passwd "$(id -u)" 2>/dev/null || true)}
    case ${shell##*/} in
        zsh) profile=${ZDOTDIR:-$HOME}/.zshrc ;;
        fish)
            profile=$HOME/.config/fish/config.fish
            line="fish_add_path \"\$HOME/.local/bin\" # hyperspace"
            ;;
        bash)
            profile=$HOME/.bashrc
            # Terminal starts a login shell, which reads only the first of these files that exists.
            if [ "$(uname -s)" = Darwin ]; then
                for profile in "$HOME/.bash_profile" "$HOME/.bash_login" "$HOME/.profile"; do [ ! -f "$profile" ] || break; done
            fi
            ;;
        *) profile=$HOME/.profile ;;
    esac
}

add_to_path() {
    case :$PATH: in
        *":$bin:"*) suggest hyperspace && return ;;
    esac
    profile
    if ! { [ -f "$profile" ] && grep -qxF "$line" "$profile"; }; then
        # The last line may lack its newline.
        if mkdir -p "$(dirname "$profile")" && { [ -z "$(tail -c 1 "$profile")" ] || echo; say "$line"; } 2>/dev/null >>"$profile"; then
            say "Added $bin to the PATH in $profile. In a new terminal, the command is 'hyperspace'."
        else
            say "Cannot write to $profile. Add $bin to your PATH manually."
        fi
    fi
    suggest "~/.local/bin/hyperspace"
}

suggest() {
    [ -e "$HOME/.config/hyperspace/data-directory" ] || say "Next: $1 setup    (to join a team, add its ticket)"
}

runtime() {
    case $(uname -s) in
        Linux) if ldd --version 2>&1 | grep -qi musl; then os=linux-musl; else os=linux; fi ;;
        Darwin) os=osx ;;
        *) fail "Unsupported operating system $(uname -s): expected Linux or macOS. Install with the .NET 11 SDK instead: dotnet tool install --global hyperspace" ;;
    esac
    case $(uname -m) in
        x86_64 | amd64) echo "$os-x64" ;;
        aarch64 | arm64) echo "$os-arm64" ;;
        *) fail "Unsupported CPU architecture $(uname -m): expected x86_64 or arm64." ;;
    esac
}

is_our_link() {
    case $(readlink "$link") in
        "$programs"/*) ;;
        *) return 1 ;;
    esac
}

fetch() {
    if command -v curl >/dev/null; then
        curl -fsSL --retry 2 -o "$temporary/$1" "$url/$1"
    elif command -v wget >/dev/null; then
        wget -q -O "$temporary/$1" "$url/$1"
    else
        fail "Neither curl nor wget was found. Install one of them."
    fi || fail "Failed to download $url/$1."
}

sha256() {
    if command -v sha256sum >/dev/null; then sha256sum "$1"; else shasum -a 256 "$1"; fi | cut -d ' ' -f 1
}

say() { printf '%s\n' "$1"; }

fail() {
    printf 'install.sh: %s\n' "$1" >&2
    exit 1
}

# Call main last, so that a partially downloaded script does nothing.
main "$@" </dev/null
