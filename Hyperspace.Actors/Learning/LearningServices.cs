using Akka.Actor;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Learning.Reflectors;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Actors.Reputation;

namespace Hyperspace.Actors.Learning;

/// <summary>What a task type's actor needs from outside.</summary>
/// <param name="Trajectories">What its runs need.</param>
/// <param name="Options">How the peer learns.</param>
/// <param name="Reflector">Turns runs into bullets.</param>
/// <param name="RunReflector">Reflects on this peer's runs.</param>
/// <param name="MemoryBudget">The <see cref="MemoryBudgetActor"/> of this process.</param>
/// <param name="Trust">The weights of authors; null: all the same.</param>
internal sealed record LearningServices(
    TrajectoryServices Trajectories,
    LearningOptions Options,
    IReflector Reflector,
    IRunReflector RunReflector,
    IActorRef MemoryBudget,
    ITrust? Trust
);
