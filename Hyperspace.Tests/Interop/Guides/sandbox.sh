# Runs WORK/page.sh as a new user would, and answers every question with yes. Usage: bash sandbox.sh WORK SOURCE PROGRAM
# The namespaces keep peers with default settings off the network, and end all processes with the script.
set -eu
work=$1 source=$2 program=$3
mkdir -p "$work"/{bin,tmp,First/hyperspace,First/project,Second/project}
ln -s "$program" "$work/bin/hyperspace"
git -C "$source" ls-files -z --cached --others --exclude-standard | tar -C "$source" --null -T - --ignore-failed-read -cf - | tar -C "$work/First/hyperspace" -xf -
echo '<configuration><packageSources><clear /></packageSources></configuration>' >"$work/nuget.config"
echo "ada:x:1000:1000::$work/First:/bin/bash" >"$work/passwd"
echo "127.0.0.1 localhost peer.example" >"$work/hosts"

# Debian's wheels work only with its own Python.
ln -s /usr/bin/python3 "$work/bin/"
variables=(
  WORK="$work" SOURCE="$source" TMPDIR="$work/tmp" PATH="$work/bin:$PATH" SHELL=/bin/bash TERM=dumb LANG=C.UTF-8
  DOTNET_ROOT="$(dirname "$(readlink -f "$(command -v dotnet)")")" DOTNET_NOLOGO=1 DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_TieredPGO=0
  DOTNET_ThreadPool_UnfairSemaphoreSpinLimit=0 DOTNET_EnableWriteXorExecute=0 DOTNET_TC_CallCountThreshold=2710 # See tests.runsettings.
  NUGET_PACKAGES="${NUGET_PACKAGES:-$HOME/.nuget/packages}"
  npm_config_offline=true npm_config_cache="$(npm config get cache)" npm_config_registry="$(npm config get registry)"
  PIP_NO_INDEX=1 PIP_FIND_LINKS=/usr/share/python-wheels
)
bwrap --dev-bind / / --dev /dev --proc /proc --ro-bind "$work/passwd" /etc/passwd --ro-bind "$work/hosts" /etc/hosts \
  --unshare-all --unshare-user --uid 1000 --gid 1000 --die-with-parent \
  env -i "${variables[@]}" bash -c '
    answer() { tail -c +1 -f "$WORK/terminal" | while IFS= read -r -d "]" text; do [[ $text != *"[y/N" ]] || echo y; done; }
    touch "$WORK/terminal"
    mkfifo "$WORK/keyboard"
    (answer >"$WORK/keyboard" &)
    script --quiet --return --flush --command "bash $WORK/page.sh" "$WORK/terminal" <"$WORK/keyboard"'
