using System.Net;
using System.Net.NetworkInformation;

namespace Hyperspace.Libp2p.Transports;

/// <summary>Caches the IP addresses of this machine's network interfaces. The cache is refreshed after the operating system reports a change.</summary>
internal static class LocalAddresses
{
    private static int _changes;
    private static volatile Snapshot? _snapshot;

    static LocalAddresses() => NetworkChange.NetworkAddressChanged += (_, _) => Invalidate();

    /// <summary>Discards the cache. Needed because Linux does not report every network change as an address change.</summary>
    public static void Invalidate() => Interlocked.Increment(ref _changes);

    /// <summary>The addresses of all active interfaces.</summary>
    public static IReadOnlyList<IPAddress> All => Current.Addresses;

    private static Snapshot Current
    {
        get
        {
            // Read the counter before the addresses, so that a change during the lookup invalidates the result.
            var changes = Volatile.Read(ref _changes);
            if (_snapshot is not { } snapshot || snapshot.Changes != changes)
            {
                _snapshot = snapshot = LookUp(changes);
            }

            return snapshot;
        }
    }

    private static Snapshot LookUp(int changes)
    {
        var unicast = NetworkInterface
            .GetAllNetworkInterfaces()
            .Where(i => i.OperationalStatus == OperationalStatus.Up)
            .SelectMany(i => i.GetIPProperties().UnicastAddresses)
            .ToArray();
        return new Snapshot(changes, [.. unicast.Select(a => a.Address)]);
    }

    private sealed record Snapshot(int Changes, IReadOnlyList<IPAddress> Addresses);
}
