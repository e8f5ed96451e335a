using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Recording;

/// <summary>A service that holds end users' text outside the run store.</summary>
public interface IErasureParticipant
{
    /// <summary>Drops or records the target's text. It runs before the store deletes the runs, also at a member's request.</summary>
    Task PrepareErasureAsync(ErasureTarget target);
}

/// <summary>The end user or the run that an erasure names.</summary>
/// <param name="UserHash">The end user's hash, or null.</param>
/// <param name="RunId">The run's ID, or null.</param>
/// <param name="Covers">Returns whether the erasure applies to an audience and a task type.</param>
public sealed record ErasureTarget(byte[]? UserHash, string? RunId, Func<Audience, string, bool> Covers)
{
    /// <summary>Returns the hash by which an erasure names an end user.</summary>
    public static byte[] HashUser(string user) => RunKeys.HashUser(user);

    /// <summary>Returns whether the erasure names a run or its user.</summary>
    public bool Names(string? runId, string? user) => UserHash is null ? runId == RunId : user is not null && RunKeys.HashUser(user).SequenceEqual(UserHash);

    internal static ErasureTarget In(ProjectScope scope, byte[]? userHash, string? runId) =>
        new(userHash, runId, (audience, taskType) => scope.Includes(audience) && scope.Allows(taskType));

    internal static ErasureTarget From(RunErasure erasure, Audience circle) =>
        new(erasure.User.ToByteArray(), RunId: null, (audience, taskType) =>
            audience.Owner == circle.Owner && (erasure.TaskType is "" || erasure.TaskType == taskType)
        );
}
