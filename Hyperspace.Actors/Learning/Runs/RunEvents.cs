using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>A change to this peer's own runs. It is published on the actor system's event stream before the command's reply is sent.</summary>
internal interface IRunEvent;

/// <summary>Reports a stored run. The command still has its results, in which echoes are recognized.</summary>
internal sealed record RunRecorded(string Id, TrajectoryCommands.Record Command) : IRunEvent;

/// <summary>Reports that a run was retracted.</summary>
internal sealed record RunRetracted(string Id) : IRunEvent;
