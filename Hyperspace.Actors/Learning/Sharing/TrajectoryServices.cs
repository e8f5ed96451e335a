using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Search;

namespace Hyperspace.Actors.Learning.Sharing;

/// <summary>The dependencies of the actors that store and exchange a task type's runs.</summary>
/// <param name="Identity">This peer's identity, which signs local runs.</param>
/// <param name="Clock">The clock for envelope timestamps.</param>
/// <param name="Time">The time source for validating envelopes.</param>
/// <param name="Exchange">The service that publishes and reads public records.</param>
/// <param name="Access">The rules for audiences and trust.</param>
internal sealed record TrajectoryServices(PeerIdentity Identity, HybridClock Clock, TimeProvider Time, PublicExchange Exchange, LearningAccess Access)
{
    /// <summary>This peer's ID.</summary>
    public string Self { get; } = Identity.PeerId.ToString();

    /// <summary>Erases retracted text from the list of shared data, or null if the peer has no such list.</summary>
    public ISharedListEraser? SharedList { get; init; }

    /// <summary>The embeddings, or null if the peer runs without a model.</summary>
    public VectorStore? Vectors { get; init; }

    /// <summary>Stores and publishes this peer's records.</summary>
    public RecordExchange Records => Exchange.Records;
}
