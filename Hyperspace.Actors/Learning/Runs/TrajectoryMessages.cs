namespace Hyperspace.Actors.Learning.Runs;

/// <summary>In-process messages between the actors of a task type.</summary>
internal static class TrajectoryMessages
{
    /// <summary>
    /// A message that notifies the task type's actor of the runs that are now held in memory. It is first sent after the runs have been loaded from disk.
    /// </summary>
    /// <param name="BestFirst">The runs in the working set, best first.</param>
    /// <param name="EstimatedBytes">The approximate memory usage of the runs in bytes.</param>
    public sealed record WorkingSetChanged(IReadOnlyList<StoredTrajectory> BestFirst, long EstimatedBytes);

    /// <summary>
    /// A message that notifies the task type's actor that a local run has been written to disk. The message includes the run's context id and session id. After
    /// a crash, the message is sent again unless <see cref="LocalRunCredited"/> was already received. Handlers must therefore be idempotent.
    /// </summary>
    public sealed record LocalRunRecorded(StoredTrajectory Run, RunOrigin Origin);

    /// <summary>Reports that the examples that a local run was shown have received its outcome.</summary>
    public sealed record LocalRunCredited(string TrajectoryId);

    /// <summary>A message that asks the task type's actor to add the task type to this peer's list.</summary>
    /// <param name="IsPublic">Whether to also subscribe to the task type, which reveals its name to strangers.</param>
    public sealed record TaskTypeUsed(bool IsPublic);

    /// <summary>Ranks the new runs immediately, and then returns a request to the parent.</summary>
    public sealed record Rank(object Request);

    /// <summary>
    /// A message that triggers a new ranking of a task type's runs if the trust in their authors has changed. It is sent to the actor that holds the runs.
    /// </summary>
    public sealed class CheckTrust
    {
        /// <summary>The singleton instance.</summary>
        public static CheckTrust Instance { get; } = new();
    }

    /// <summary>
    /// A message that stops <c>TrajectoryActor</c> when the task type is unloaded from memory. The message is relayed through <c>ContextActor</c>, so that
    /// it cannot overtake the runs that <c>ContextActor</c> forwards.
    /// </summary>
    public sealed record StopRuns;
}
