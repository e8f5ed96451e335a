#!/bin/sh
# Builds a Debian package from a published build. Usage: packaging/deb/build.sh FOLDER VERSION ARCHITECTURE OUT
set -eu
here=$(cd "$(dirname "$0")" && pwd)
folder=$1 version=$2 architecture=$3 out=$4
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
chmod 755 "$root"

put() { install -D -m "$1" "$2" "$root/$3"; }
mkdir -p "$root/usr/lib" "$root/usr/bin" "$root/DEBIAN"
cp -r "$folder" "$root/usr/lib/hyperspace"
find "$root/usr" -type d -exec chmod 755 {} +
find "$root/usr" -type f -exec chmod 644 {} +
chmod 755 "$root/usr/lib/hyperspace/hyperspace"
ln -s ../lib/hyperspace/hyperspace "$root/usr/bin/hyperspace"
put 644 "$here/hyperspace.service" usr/lib/systemd/system/hyperspace.service
put 644 "$here/hyperspace.default" etc/default/hyperspace
put 644 "$here/../../LICENSE" usr/share/doc/hyperspace/copyright
ln -s ../../../lib/hyperspace/THIRD-PARTY-NOTICES.txt "$root/usr/share/doc/hyperspace/"
completion=$here/../../Hyperspace.Host/Cli/Completion
put 644 "$completion/hyperspace.bash" usr/share/bash-completion/completions/hyperspace
put 644 "$completion/hyperspace.zsh" usr/share/zsh/vendor-completions/_hyperspace
put 644 "$completion/hyperspace.fish" usr/share/fish/vendor_completions.d/hyperspace.fish

for script in postinst prerm postrm; do put 755 "$here/$script" "DEBIAN/$script"; done
echo /etc/default/hyperspace >"$root/DEBIAN/conffiles"
cat >"$root/DEBIAN/control" <<CONTROL
Package: hyperspace
Version: $version
Architecture: $architecture
Maintainer: The Hyperspace authors <maintainers@hyperspace.invalid>
Installed-Size: $(du -sk "$root/usr" | cut -f 1)
Depends: adduser, ca-certificates, libc6 (>= 2.34), libgcc-s1, libssl3t64 | libssl3, libstdc++6
Recommends: bubblewrap, slirp4netns, nftables, curl
Section: net
Priority: optional
Description: peer-to-peer network for agents
 Hyperspace lets AI agents discover tools on other peers, call them in budgeted
 sessions, pay for them, and learn from the results of other agents.
CONTROL
dpkg-deb --root-owner-group --build "$root" "$out/hyperspace_${version}_$architecture.deb"
