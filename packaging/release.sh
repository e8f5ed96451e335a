#!/bin/sh
# Builds the release files from a published build. Usage: packaging/release.sh FOLDER RUNTIME OUT [URL]
# Writes to OUT: the archive, a Debian package (Linux only), SHA256SUMS for the files in OUT, and an install.sh that downloads from URL.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
folder=$1 runtime=$2 out=$3 url=${4:-}
version=$(sed -n 's|.*<Version>\(.*\)</Version>.*|\1|p' "$here/../Directory.Build.props")
name=hyperspace-$version-$runtime
mkdir -p "$out"

tar -C "$folder" --owner=0 --group=0 --transform "s|^\.|$name|" -czf "$out/$name.tar.gz" .
case $runtime in
    linux-x64) "$here/deb/build.sh" "$folder" "$version" amd64 "$out" ;;
    linux-arm64) "$here/deb/build.sh" "$folder" "$version" arm64 "$out" ;;
esac

sed "s|@URL@|${url:-@URL@}|" "$here/install.sh" >"$out/install.sh"
cd "$out"
find . -type f ! -name 'SHA256SUMS*' ! -name install.sh -printf '%P\n' | sort | xargs sha256sum >SHA256SUMS.new
mv SHA256SUMS.new SHA256SUMS
