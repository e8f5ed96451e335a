using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.SharedTables;
using Hyperspace.Actors.Runtime.Search;

namespace Hyperspace.Actors.Matrix;

/// <summary>The peer services that the matrix depends on.</summary>
/// <param name="DataDirectory">The directory that contains the matrix database.</param>
/// <param name="Identity">This peer's identity.</param>
/// <param name="Time">The time source for timers.</param>
/// <param name="Exchange">The exchange that carries sums.</param>
/// <param name="Random">The random source for comparing authors.</param>
/// <param name="Trust">The source of author weights, or null to weight all authors equally.</param>
/// <param name="Vectors">The embeddings of queries and capabilities, or null if no model is configured.</param>
internal sealed record MatrixServices(
    string DataDirectory,
    PeerIdentity Identity,
    TimeProvider Time,
    PublicExchange Exchange,
    Random Random,
    ITrust? Trust,
    VectorStore? Vectors
)
{
    /// <summary>The user's trust decisions.</summary>
    public required IPeerDirectory Directory { get; init; }

    /// <summary>
    /// A factory for the writer that mirrors the <see cref="MatrixStore.Shared"/> tables to the peer's database. Null if only the local file is used.
    /// </summary>
    public Func<StoreOutboxWriter>? RowWriterFactory { get; init; }
}
