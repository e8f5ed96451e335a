using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Replication;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>The dependencies of the actors that store and exchange a task type's runs.</summary>
/// <param name="Identity">This peer's identity, which signs local runs.</param>
/// <param name="Clock">The clock for envelope timestamps.</param>
/// <param name="Time">The time source for validating envelopes.</param>
/// <param name="Sync">The client that syncs with neighbors.</param>
/// <param name="Store">The store for runs.</param>
/// <param name="Bodies">The service that fetches the full bodies of compact runs.</param>
/// <param name="SyncInterval">The average interval between syncs of a task type with a neighbor.</param>
/// <param name="Random">A thread-safe random number generator for choosing neighbors and adding jitter.</param>
/// <param name="Access">The rules for audiences and trust.</param>
internal sealed record TrajectoryServices(
    PeerIdentity Identity,
    HybridClock Clock,
    TimeProvider Time,
    SyncClient Sync,
    ITrajectoryStore Store,
    RunBodyService Bodies,
    TimeSpan SyncInterval,
    Random Random,
    LearningAccess Access
)
{
    /// <summary>Reports that the trusted lessons or runs of a task type have changed.</summary>
    public Action<string> InvalidateCatalog { get; init; } = _ => { };
}
