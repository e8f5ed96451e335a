using Akka.Actor;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Exchange;
using Hyperspace.Actors.Learning.Playbooks;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Learning;

/// <summary>
/// Delivers the lessons of circle members to the actors of their task types. Importing does not subscribe this peer to a task
/// type.
/// </summary>
internal sealed class CircleRecordImporter(PeerId self, IActorRef taskTypes, IActorRef followed)
{
    private static readonly TimeSpan IngestTimeout = TimeSpan.FromSeconds(10);

    /// <summary>The envelope types to import.</summary>
    public static IReadOnlyList<string> Types { get; } = [EnvelopeTypes.PlaybookDelta];

    /// <summary>Stores a batch of circle records. Invalid records are skipped.</summary>
    /// <exception cref="IOException">A record could not be stored, so the batch must be delivered again.</exception>
    public async Task ImportAsync(IReadOnlyList<SignedEnvelope> records, CancellationToken cancellationToken)
    {
        // This peer's own retraction is new if its data was restored from an older backup.
        var imported = records.Where(record => record.Author != self || record.Audience.IsPublic || IsRetraction(record));
        foreach (var group in imported.GroupBy(record => (TaskType: TaskTypeRecords.FindTaskType(record), record.Type)))
        {
            if (group.Key.TaskType is not { } taskType)
            {
                continue;
            }

            followed.Tell(new FollowMessages.AddPrivate(taskType));
            var isStored =
                await taskTypes
                    .AskAsync<object>(new TaskTypeMessages.CircleRecordsReceived(taskType, [.. group]), IngestTimeout, cancellationToken)
                    .ConfigureAwait(false) is TrajectoryMessages.Ingested;
            if (!isStored)
            {
                throw new IOException($"Failed to store circle records of task type {taskType}.");
            }
        }
    }

    private static bool IsRetraction(SignedEnvelope own) =>
        own.Type switch
        {
            EnvelopeTypes.PlaybookDelta => PlaybookDelta.Parser.ParseFrom(own.Payload.Span).Bullets.Any(PlaybookRules.IsRetraction),
            EnvelopeTypes.Trajectory => !Trajectory.Parser.ParseFrom(own.Payload.Span).Retracts.IsEmpty,
            _ => false,
        };
}
