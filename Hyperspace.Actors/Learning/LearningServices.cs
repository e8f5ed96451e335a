using Akka.Actor;
using Hyperspace.Actors.Learning.Catalog;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Playbooks;
using Hyperspace.Actors.Learning.Retrieval;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Runtime.Configuration;

namespace Hyperspace.Actors.Learning;

/// <summary>The dependencies of a task type's actor.</summary>
/// <param name="Trajectories">The dependencies of the actors that store and exchange runs.</param>
/// <param name="Options">The peer's learning options.</param>
/// <param name="Lessons">The view of all lessons.</param>
/// <param name="Selector">Decides which lessons a reader receives.</param>
/// <param name="Outcomes">The outcomes of lessons and examples.</param>
/// <param name="RunEntries">The source of the catalog's example runs.</param>
/// <param name="MemoryBudget">The <see cref="MemoryBudgetActor"/> of this process.</param>
/// <param name="Trust">The source of the weights that rank strangers' lessons, or null to weight all strangers equally.</param>
/// <param name="Ranker">Orders the bullets of a context by relevance.</param>
internal sealed record LearningServices(
    TrajectoryServices Trajectories,
    LearningOptions Options,
    LessonView Lessons,
    LessonSelector Selector,
    OutcomeLog Outcomes,
    RunEntries RunEntries,
    IActorRef MemoryBudget,
    ITrust? Trust,
    BulletRanker Ranker
);
