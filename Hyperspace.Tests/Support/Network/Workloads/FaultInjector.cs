namespace Hyperspace.Tests.Network.Workloads;

/// <summary>Injects random faults. Partitions, outages and full disks end by themselves. Delays and clock skews last until they are changed.</summary>
internal sealed class FaultInjector(Workload workload)
{
    private const int MaxFastSeconds = 600;
    private const int MaxSlowSeconds = 7_200;
    private const int MaxWritesBeforeFault = 40;

    private readonly TestNetwork _network = workload.Network;

    // A machine has one outage or disk fault at a time.
    private readonly HashSet<TestPeer> _faulty = [];

    /// <summary>Starts a fault that affects a peer. The task completes when the fault has ended.</summary>
    public async Task InjectAsync(TestPeer peer, Random random)
    {
        var other = random.Pick([.. _network.Peers.Except([peer])]);
        var (link, duration) = (_network.GetLink(peer, other), random.NextDuration(TimeSpan.FromMilliseconds(200), TimeSpan.FromSeconds(90)));

        // The fault strikes while the peer's next operation is in flight.
        var onset = random.NextDuration(TimeSpan.FromMilliseconds(1), TimeSpan.FromSeconds(1));
        switch (random.Next(15))
        {
            case < 2:
                link.Delay = random.NextDuration(TimeSpan.FromMilliseconds(10), TimeSpan.FromMilliseconds(400));
                _network.History.Add($"delay between {peer} and {other}: {link.Delay.TotalMilliseconds:0} ms");
                break;
            case < 3:
                peer.Clock.Skew = TimeSpan.FromSeconds(random.Next(2) == 0 ? random.Next(MaxFastSeconds) : -random.Next(MaxSlowSeconds));
                _network.History.Add($"clock skew at {peer}: {peer.Clock.Skew.TotalSeconds} s");
                break;
            case < 4:
                await _network.PassAsync(onset);
                _network.History.Add($"connections between {peer} and {other} are reset");
                link.Reset();
                break;
            case < 7:
                await _network.PassAsync(onset);
                _network.Partition(random.Next(2) == 0 ? [peer] : [peer, other]);
                await _network.PassAsync(duration);
                _network.Heal();
                break;
            case var kind when _faulty.Add(peer):
                var writes = random.Next(3) == 0 ? 0 : random.Next(MaxWritesBeforeFault);
                int? writesBeforeCrash = random.Next(3) == 0 ? null : writes;
                await (
                    kind switch
                    {
                        < 10 => FillDiskAsync(peer, writes, duration),
                        < 12 => RestartAsync(peer, writesBeforeCrash, onset, duration, writesBeforeCrash is null ? peer.StopAsync : peer.KillAsync),
                        _ => RestartAsync(peer, random.Next(2) == 0 ? null : writesBeforeCrash, onset, duration, peer.CutPowerAsync),
                    }
                );
                _faulty.Remove(peer);
                break;
        }
    }

    private async Task FillDiskAsync(TestPeer peer, int afterWrites, TimeSpan duration)
    {
        _network.History.Add($"the disk of {peer} is full after {afterWrites} writes");
        peer.Disk.Fail(afterWrites);
        await _network.PassAsync(duration);
        _network.History.Add($"the disk of {peer} has free space");
        peer.Disk.Repair();
    }

    private async Task RestartAsync(TestPeer peer, int? writesBeforeCrash, TimeSpan onset, TimeSpan downtime, Func<Task> stop)
    {
        if (writesBeforeCrash is { } writes)
        {
            peer.KillAfterWrites(writes);
        }

        await _network.PassAsync(onset);
        await stop();
        await _network.PassAsync(downtime);
        await workload.StartAsync(peer);
    }
}
