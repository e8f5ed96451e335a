using Hyperspace.Actors.Memory;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Memory.Search;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Identity;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Memory;

/// <summary>Creates the dependencies needed to test the memory types that do no I/O.</summary>
internal static class MemoryPeer
{
    public static readonly DateTimeOffset Now = new(2026, 12, 1, 12, 0, 0, TimeSpan.Zero);

    /// <summary>Creates an empty view of a peer's notes, and its writer.</summary>
    public static (NoteView View, NoteWriter Writer) Notes(PeerIdentity? author = null, byte key = 7)
    {
        var keys = (author ?? GoldenKeys.CreateIdentity(1)).Keys;
        var view = new NoteView(keys.PeerId.ToString(), Key(key), new FakePeerDirectory(keys.PeerId.ToString()));
        return (view, new NoteWriter(keys, new HybridClock(new FakeTimeProvider(Now)), Key(key), view, _ => null));
    }

    public static void Add(this NoteView view, IEnumerable<MemoryRecord> records) =>
        view.Apply(new RecordChanges([], [.. records.Select(record => record.ToStored())]));

    /// <summary>Creates an empty set of shared records.</summary>
    public static MemorySet Set(MemoryIndex? index = null) => new(index ?? new MemoryIndex());

    /// <summary>Creates an encryption key for private notes.</summary>
    public static NoteEncryption Key(byte key = 7) => new([.. Enumerable.Repeat(key, 32)]);
}
