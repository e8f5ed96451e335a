using Hyperspace.Actors.Network.Records;

namespace Hyperspace.Tests.Network.Workloads;

/// <summary>Restores backups and damages files. Shared texts and payments must return from other peers. Private data may be lost.</summary>
internal sealed class Disasters(Workload workload)
{
    private (TestPeer Peer, byte[] Bytes) _backup;

    /// <summary>Raised when a peer may have lost data that no other peer has.</summary>
    public event Action<TestPeer>? LosingData;

    /// <summary>The peer that has a backup, or null before the backup.</summary>
    public TestPeer? BackedUp => _backup.Peer;

    public bool HasRestored { get; private set; }

    public async Task BackUpAsync(TestPeer peer)
    {
        await peer.StopAsync();
        _backup = (peer, await peer.BackUpAsync());
        await workload.StartAsync(peer);
    }

    public Task RestoreAsync()
    {
        HasRestored = true;
        return StrikeAsync(_backup.Peer, "is restored from its backup", () => _backup.Peer.RestoreAsync(_backup.Bytes));
    }

    public Task DamageAsync(TestPeer peer, FileDamage damage) =>
        StrikeAsync(peer, $"has a damaged {RecordStore.FileName}: {damage}", () => Task.Run(() => peer.Disk.Damage(RecordStore.FileName, damage)));

    private async Task StrikeAsync(TestPeer peer, string description, Func<Task> strike)
    {
        await peer.StopAsync();
        workload.Network.History.Add($"{peer} {description}");
        await strike();
        LosingData?.Invoke(peer);
        await workload.StartAsync(peer);
    }
}
