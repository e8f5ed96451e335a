using Google.Protobuf;
using Hyperspace.Actors.Memory;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Benchmarks.Memory;

/// <summary>
/// Writes public notes directly into the files of peers that have not started yet. The result is the same as with <c>memory.store</c>, but takes one minute
/// instead of ten.
/// </summary>
internal static class NoteSeeder
{
    /// <summary>Writes each session's notes to its author and its replicas.</summary>
    /// <param name="directories">The data directories of all peers. They must fit in one ring, and author the sessions in rotation.</param>
    /// <param name="sessions">The notes of each session.</param>
    public static async Task WriteAsync(IReadOnlyList<string> directories, IReadOnlyList<(string Session, IReadOnlyList<string> Notes)> sessions)
    {
        var identities = directories.Select(directory => IdentityStore.LoadOrCreate(directory, TimeProvider.System)).ToList();
        var ring = new PlacementRing(identities.Select(identity => identity.PeerId));
        var stores = identities.Zip(directories).ToDictionary(peer => peer.First.PeerId, peer => new NoteStore(peer.Second));
        var records = identities
            .Zip(directories)
            .ToDictionary(
                peer => peer.First.PeerId,
                peer => new RecordStore(Path.Combine(peer.Second, RecordStore.FileName), peer.First.PeerId.ToString(), TimeProvider.System)
            );
        var clock = new HybridClock(TimeProvider.System);
        await Parallel.ForEachAsync(Enumerable.Range(0, sessions.Count), async (i, _) =>
        {
            var author = identities[i % identities.Count];
            var scope = MemoryScope.ForSharedNotes(author.PeerId.ToString(), new(sessions[i].Session), Audience.Public);
            var notes = sessions[i].Notes.Select((text, index) => Seal(author, scope, (ulong)index + 1, sessions[i].Session, text, clock)).ToList();
            var replicaWrites = ring.PreferenceList(scope.Vnode)
                .Take(ReplicationLimits.ReplicationFactor)
                .Select(replica => stores[replica].WriteAsync(new(scope.Vnode, notes, [])));
            if (records[author.PeerId].Write(notes).Rejected.Count > 0)
            {
                throw new InvalidOperationException("The notes exceed the quota of their author. Use fewer notes.");
            }

            await Task.WhenAll(replicaWrites);
        });
        stores.Values.Concat<IDisposable>(records.Values).ToList().ForEach(store => store.Dispose());
    }

    private static SignedEnvelope Seal(PeerIdentity author, MemoryScope scope, ulong seq, string session, string text, HybridClock clock)
    {
        var item = new MemoryItem
        {
            Scope = ByteString.CopyFrom(Convert.FromHexString(scope.Key)),
            Seq = seq,
            Published = true,
            Open = new MemoryContent { SessionId = session, Text = text },
        };
        return SignedEnvelope.Seal(author.Keys, EnvelopeTypes.Memory, item.ToByteArray(), clock.Next());
    }
}
