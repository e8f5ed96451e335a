using Hyperspace.Actors.Access;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Indexing;
using Hyperspace.Actors.Models.Embedding;
using Hyperspace.Actors.Persistence.SharedTables;
using Hyperspace.Actors.Reputation;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Matrix;

/// <summary>The peer services that the matrix depends on.</summary>
/// <param name="DataDirectory">The directory that contains the matrix database.</param>
/// <param name="Identity">The identity that signs deltas.</param>
/// <param name="Clock">The clock for envelope timestamps.</param>
/// <param name="Time">The time source for timers.</param>
/// <param name="Index">The store of public sums.</param>
/// <param name="Network">The switch, which provides the connected peers.</param>
/// <param name="Random">The random source for comparing authors.</param>
/// <param name="Trust">The source of author weights, or null to weight all authors equally.</param>
/// <param name="Embedder">The model that embeds queries and capabilities, or null if no model is configured.</param>
internal sealed record MatrixServices(
    string DataDirectory,
    PeerIdentity Identity,
    HybridClock Clock,
    TimeProvider Time,
    IIndex Index,
    ISwitch Network,
    Random Random,
    ITrust? Trust,
    TextEmbedder? Embedder
)
{
    /// <summary>The refresh interval and the traffic budgets.</summary>
    public LearningOptions Options { get; init; } = new();

    /// <summary>The peer's budget for background traffic.</summary>
    public required ITrafficBudget Traffic { get; init; }

    /// <summary>The user's trust decisions.</summary>
    public required IPeerDirectory Directory { get; init; }

    /// <summary>The transport for the sums that are shared with a circle.</summary>
    public required ICircleRecords CircleRecords { get; init; }

    /// <summary>
    /// A factory for the writer that mirrors the <see cref="MatrixStore.Shared"/> tables to the peer's database. Null if only the local file is used.
    /// </summary>
    public Func<StoreOutboxWriter>? RowWriterFactory { get; init; }
}
