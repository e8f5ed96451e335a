#!/bin/sh
# Builds the release files from a published build. Usage: packaging/release.sh FOLDER RUNTIME OUT [URL]
# Writes to OUT: the archive, a Debian package (Linux only), SHA256SUMS for the files in OUT, and installers that download from URL.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
folder=$1 runtime=$2 out=$3 url=${4:-}
version=$(sed -n 's|.*<Version>\(.*\)</Version>.*|\1|p' "$here/../Directory.Build.props")
name=hyperspace-$version-$runtime
mkdir -p "$out"

# Windows users cannot create symbolic links, or replace the libraries of a running program. So each build has its own folder, and hyperspace.exe stays
# beside these folders. That launcher holds the path of the assembly to run, padded with zeros.
zip_for_windows() {
    staging=$(mktemp -d)
    trap 'rm -rf "$staging"' EXIT
    build=build-$(find "$folder" -type f -exec cat {} + | sha256sum | cut -c 1-8)
    cp -r "$folder" "$staging/$build"
    mv "$staging/$build/hyperspace.exe" "$staging"
    perl -0777 -pi -e "s|hyperspace\.dll\0{${#build}}\0|$build/hyperspace.dll| or die 'Unknown launcher format'" "$staging/hyperspace.exe"
    (cd "$staging" && zip -qrX archive.zip hyperspace.exe "$build")
    mv "$staging/archive.zip" "$out/$name.zip"
}

case $runtime in
    win-*) zip_for_windows ;;
    *) tar -C "$folder" --owner=0 --group=0 --transform "s|^\.|$name|" -czf "$out/$name.tar.gz" . ;;
esac
case $runtime in
    linux-x64) "$here/deb/build.sh" "$folder" "$version" amd64 "$out" ;;
    linux-arm64) "$here/deb/build.sh" "$folder" "$version" arm64 "$out" ;;
esac

for installer in install.sh install.ps1; do
    sed "s|@URL@|${url:-@URL@}|" "$here/$installer" >"$out/$installer"
done
cd "$out"
find . -type f ! -name 'SHA256SUMS*' ! -name 'install.*' -printf '%P\n' | sort | xargs sha256sum >SHA256SUMS.new
mv SHA256SUMS.new SHA256SUMS
