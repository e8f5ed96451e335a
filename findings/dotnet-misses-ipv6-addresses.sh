#!/usr/bin/env bash
# .NET 10 on Linux raises NetworkChange.NetworkAddressChanged for IPv4 addresses only.
# Expected: The event "occurs when the IP address of a network interface changes", so a peer that waits for it notices an
#   IPv6-only network.
# Actual: A new IPv6 address never raises it, and neither does a link that comes up. NetworkAvailabilityChanged is raised
#   instead if a route or a link changes. A second IPv6 address in a known prefix raises no event.
# Source: The documentation of NetworkChange.NetworkAddressChanged. Needs root, unshare and iproute2.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
cat > try.cs <<'CS'
#:property TargetFramework=net10.0
#:property PublishAot=false
using System.Net.NetworkInformation;
bool address = false, availability = false;
NetworkChange.NetworkAddressChanged += (_, _) => address = true;
NetworkChange.NetworkAvailabilityChanged += (_, _) => availability = true;
foreach (var command in args)
{
    address = availability = false;
    System.Diagnostics.Process.Start("ip", command).WaitForExit();
    Thread.Sleep(4000);
    Console.WriteLine($"{command}: address {address}, availability {availability}");
}
CS
dotnet build try.cs -o out -v q > /dev/null
setup='ip link add one type veth peer name two; ip link set one up; exec "$@"'
diff - <(unshare -n sh -ec "$setup" - dotnet out/try.dll 'link set two up' 'addr add fd00::1/64 dev one' 'addr add fd00::2/64 dev one' \
  'addr add 10.0.0.1/24 dev one') <<'SEEN' && echo 'Seen again.'
link set two up: address False, availability True
addr add fd00::1/64 dev one: address False, availability True
addr add fd00::2/64 dev one: address False, availability False
addr add 10.0.0.1/24 dev one: address True, availability True
SEEN
