using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Benchmarks.Libp2p;

/// <summary>
/// Measures the memory of an idle peer with 50 connections. The 50 remote peers run in this process and are the same for both implementations.
/// </summary>
internal static class IdleMemoryScenario
{
    private const int Connections = 50;
    private const double MiB = 1 << 20;
    private static readonly TimeSpan IdleDuration = TimeSpan.FromSeconds(10);

    public static async Task<IReadOnlyList<Comparison>> RunAsync(Libp2pImplementation ours, Libp2pImplementation theirs, CancellationToken cancellationToken)
    {
        var both = await Task.WhenAll(MeasureAsync(ours, cancellationToken), MeasureAsync(theirs, cancellationToken));
        return
        [
            new Comparison("resident memory, idle, no connections", "MiB", both[0].Before, both[1].Before),
            new Comparison("resident memory, idle, 50 connections", "MiB", both[0].After, both[1].After),
        ];
    }

    private static async Task<(double Before, double After)> MeasureAsync(Libp2pImplementation implementation, CancellationToken cancellationToken)
    {
        await using var group = await implementation.StartAsync(1);
        var before = GetResidentMiB(group);
        List<(Libp2pSwitch Switch, KeyPair Keys)> others = [];
        try
        {
            for (var i = 0; i < Connections; i++)
            {
                var keys = KeyPair.Generate();
                others.Add((new Libp2pSwitch(new SwitchOptions { KeyPair = keys }), keys));
                await others[^1].Switch.StartAsync(cancellationToken);
                await others[^1].Switch.DialAsync(Multiaddr.Parse($"{group[0].Addresses[0]}"), cancellationToken);
            }

            await group.WaitUntilAsync("stats", new { }, r => r.GetProperty("connections").GetInt32() == Connections, cancellationToken);
            await Task.Delay(IdleDuration, cancellationToken);
            return (before, GetResidentMiB(group));
        }
        finally
        {
            foreach (var (other, keys) in others)
            {
                await other.DisposeAsync();
                keys.Dispose();
            }
        }
    }

    private static double GetResidentMiB(PeerGroup group)
    {
        group[0].Process.Refresh();
        return group[0].Process.WorkingSet64 / MiB;
    }
}
