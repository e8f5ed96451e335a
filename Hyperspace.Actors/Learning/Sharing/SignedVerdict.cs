using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Sharing;

/// <summary>A valid record that replaces the reward in a run's signed copy. The copy itself cannot change, because its hash is the run's ID.</summary>
internal sealed record SignedVerdict(SignedEnvelope Record, RunVerdict Content)
{
    /// <summary>The maximum size of the record, in bytes.</summary>
    public const int MaxBytes = 1024;

    /// <summary>The ID of the run.</summary>
    public string RunId => Convert.ToHexStringLower(Content.Run.Span);

    /// <summary>The peer ID of the author. The record counts only for that author's run.</summary>
    public string Author => AuthorIdCache.GetString(Record.Author);

    /// <summary>Returns the slot of a run's verdict.</summary>
    public static string GetSlot(string runId) => $"verdict/{runId}";

    /// <summary>Parses a verified record. Returns null if it is no valid verdict.</summary>
    public static SignedVerdict? Read(SignedEnvelope? record)
    {
        if (
            record is not { Type: EnvelopeTypes.RunVerdict, Bytes.Length: <= MaxBytes }
            || record.TryParse(RunVerdict.Parser) is not { Reward: >= 0 and <= 1 } content
        )
        {
            return null;
        }

        var verdict = new SignedVerdict(record, content);
        return TrajectoryRules.IsTaskType(content.TaskType) && TrajectoryRules.IsTrajectoryId(verdict.RunId) && record.Slot == GetSlot(verdict.RunId)
            ? verdict
            : null;
    }

    /// <summary>Returns this peer's verdict on one of its copies, or null.</summary>
    public static SignedVerdict? FindOwn(RecordExchange records, SignedEnvelope copy) => Read(records.FindOwn(GetSlot(copy.Id), copy.Audience));
}
