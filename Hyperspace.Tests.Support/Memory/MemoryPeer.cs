using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Memory;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Memory.Search;
using Hyperspace.Actors.Search;
using Hyperspace.Tests.Identity;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Memory;

/// <summary>Creates the dependencies needed to test the memory types that do no I/O.</summary>
internal static class MemoryPeer
{
    public static readonly DateTimeOffset Now = new(2026, 12, 1, 12, 0, 0, TimeSpan.Zero);

    /// <summary>The tokenizer. All tests share one instance, because stemming is deterministic.</summary>
    public static SearchTokenizer Words { get; } = new(new Stemmer());

    /// <summary>Creates a peer's collection of local notes.</summary>
    /// <param name="stored">The envelopes that are already stored.</param>
    public static LocalNotes Notes(params IReadOnlyList<SignedEnvelope> stored) =>
        new(GoldenKeys.CreateIdentity(1), new HybridClock(new FakeTimeProvider(Now)), Key(), Words, stored);

    /// <summary>Creates an empty set of shared records.</summary>
    public static MemorySet Set() => new(Words, item => item.Item.Open, new MemoryIndex());

    /// <summary>Creates an encryption key for private notes.</summary>
    public static NoteEncryption Key(byte key = 7) => new([.. Enumerable.Repeat(key, 32)]);
}
