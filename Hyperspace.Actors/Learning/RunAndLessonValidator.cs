using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Contexts;
using Hyperspace.Actors.Learning.Playbooks;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Actors.Replication;
using Hyperspace.Contracts;
using Hyperspace.Libp2p.PubSub;

namespace Hyperspace.Actors.Learning;

/// <summary>Validates messages on <c>hyperspace/trajectories/{taskType}</c>, so that invalid messages are neither delivered nor forwarded.</summary>
public static class RunAndLessonValidator
{
    /// <summary>Validates and parses the messages on gossip topics that start with <see cref="Topics.TrajectoriesPrefix"/>.</summary>
    public static RecordTopic<SignedEnvelope> Topic { get; } = new(Read);

    private static Validation Read(string topic, ReadOnlyMemory<byte> data, DateTimeOffset now, out SignedEnvelope? envelope)
    {
        envelope = Open(topic, data, now, out _);
        return envelope is null ? Validation.Reject : Validation.Accept;
    }

    /// <summary>
    /// Returns true if the bytes are a correctly signed record that is within all limits and belongs to the topic's task type. The record must be a run, a
    /// playbook update, or a report of how often example runs led to success.
    /// </summary>
    public static bool Validate(string topic, ReadOnlyMemory<byte> data, DateTimeOffset now, out string reason) =>
        Open(topic, data, now, out reason) is not null;

    /// <summary>Returns the envelope if <see cref="Validate"/> would accept it, or null otherwise.</summary>
    internal static SignedEnvelope? Open(string topic, ReadOnlyMemory<byte> data, DateTimeOffset now, out string reason)
    {
        if (!topic.StartsWith(Topics.TrajectoriesPrefix, StringComparison.Ordinal))
        {
            reason = "the topic is not a trajectory topic";
            return null;
        }

        if (data.Length > TrajectoryRules.MaxEnvelopeBytes)
        {
            reason = $"the message exceeds {TrajectoryRules.MaxEnvelopeBytes} bytes";
            return null;
        }

        if (SignedEnvelope.Open(data, now, out reason) is not { } envelope)
        {
            return null;
        }

        var refusal = ValidateEnvelope(envelope, topic[Topics.TrajectoriesPrefix.Length..]);
        reason = refusal?.Message ?? "";
        return refusal is null ? envelope : null;
    }

    /// <summary>
    /// Checks that a signed message from another peer belongs to the task type and is within all limits. Returns a refusal, or null if the message is valid.
    /// </summary>
    internal static Refusal? ValidateEnvelope(SignedEnvelope envelope, string taskType)
    {
        Refusal? refusal;
        if (envelope.Type == EnvelopeTypes.PlaybookDelta)
        {
            PlaybookRecords.Read(envelope, taskType, out refusal);
        }
        else if (envelope.Type == EnvelopeTypes.ExemplarCredits)
        {
            ExemplarCreditRecord.Read(envelope, taskType, out refusal);
        }
        else
        {
            StoredTrajectory.ReadRemote(envelope, taskType, out refusal);
        }

        return refusal;
    }
}
