using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Trajectories;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>Recognizes votes that were signed before <c>is_vote</c> existed. Such a vote copies a lesson's text and looks like a lesson.</summary>
internal static class LegacyVotes
{
    /// <summary>Returns the trusted records. Legacy records that may repeat a stranger's lesson are marked as votes.</summary>
    /// <param name="state">The stored records, including strangers' records that were stored before the upgrade.</param>
    /// <param name="isTrusted">Returns whether a record is trusted.</param>
    /// <param name="runs">The known runs. Their timestamps are used to estimate when a record that lists them as sources was first created.</param>
    public static PlaybookRecords SelectTrusted(PlaybookState state, Func<SignedEnvelope, bool> isTrusted, IReadOnlyList<StoredTrajectory> runs)
    {
        var trusted = state.Select(isTrusted);
        if (!trusted.Insights.Any(CanBeVote))
        {
            return trusted;
        }

        var runTimes = runs.ToLookup(run => run.Id, run => run.Time);
        var foreign = state.Records.Where(record => record.Envelope.Audience.IsPrivate && !isTrusted(record.Envelope)).ToLookup(record => record.BulletId);
        return trusted with { Insights = [.. trusted.Insights.Select(record => CanBeVote(record) && IsCopy(record) ? ToVote(record) : record)] };

        // Anyone can replay a public record. Legacy records are private only if they were stored before the upgrade.
        bool IsCopy(InsightRecord record) =>
            record.Envelope.Audience.IsPublic || foreign[record.BulletId].Any(other => GetStart(other).CompareTo(GetStart(record)) < 0);

        // A record is signed again with every vote, so its first run is a better date than its envelope.
        HybridTime GetStart(InsightRecord record) => record.Count.Sources.SelectMany(id => runTimes[id]).Append(record.Envelope.Time).Min();
    }

    // Every vote added one count and one source, so any other combination shows that the author wrote the lesson.
    private static bool CanBeVote(InsightRecord record) =>
        record is { IsLegacy: true, IsProposal: true, Count.Sources.Count: > 0 and var sources }
        && (sources == PlaybookRules.MaxSources || (ulong)sources == record.Evidence.Total);

    private static InsightRecord ToVote(InsightRecord record) => record with { Count = new(record.Count) { IsVote = true } };
}
