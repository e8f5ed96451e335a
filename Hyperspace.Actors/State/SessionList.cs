using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.State;

/// <summary>A session as a list shows it.</summary>
/// <param name="Id">The session's ID.</param>
/// <param name="AgentId">The agent that began the session, or null.</param>
/// <param name="Budget">The budget and its use.</param>
/// <param name="StartedAt">The time at which the session began.</param>
/// <param name="EndedAt">The time at which the session ended, or null if it is active.</param>
/// <param name="StepCount">The number of steps.</param>
/// <param name="LastUsedAt">The start of the last step, or else of the session.</param>
/// <param name="Tasks">The number of tasks in each state.</param>
public sealed record SessionSummary(
    SessionId Id,
    string? AgentId,
    BudgetView Budget,
    DateTimeOffset StartedAt,
    DateTimeOffset? EndedAt,
    int StepCount,
    DateTimeOffset LastUsedAt,
    TaskCounts Tasks
)
{
    /// <summary>Summarizes a view that has the session's tasks and its last step.</summary>
    public static SessionSummary From(SessionView view)
    {
        var lastUsedAt = view.Trace is [.., var last] ? last.StartedAt : view.StartedAt;
        return new(view.Id, view.AgentId, view.Budget, view.StartedAt, view.EndedAt, view.StepCount, lastUsedAt, view.Tasks!);
    }
}

/// <summary>Lists sessions by reading the journal. The journal is the only index of sessions, because each session is a separate actor.</summary>
public static class SessionList
{
    private const int MinPageRows = 100;

    /// <summary>Returns the most recent sessions, newest first, without those of tasks that have no payer.</summary>
    /// <param name="options">The peer's options.</param>
    /// <param name="isVisible">Returns whether the caller may see the sessions of an owner. The owner is null for a session without a scope.</param>
    /// <param name="limit">The maximum number of sessions to return.</param>
    /// <param name="before">Returns only sessions that began before the session with this id. An unknown id is refused.</param>
    /// <returns>Each session with its stored summary. If the summary is null, the session is small or has changed, and its actor has the current one.</returns>
    public static Reply<List<(SessionId Id, SessionSummary? Summary)>> GetNewest(
        PeerOptions options,
        Func<Audience?, bool> isVisible,
        int limit,
        string? before = null
    )
    {
        using var journal = JournalAccess.OpenReader(options, Journals.Default);
        var position = before is null ? long.MaxValue : journal.FindFirstPosition(SessionActor.GetPersistenceId(before));
        if (position == 0)
        {
            return Cursors.Unknown("session");
        }

        var visible =
            from row in ReadAll()
            let begun = (SessionEvents.Begun)SessionJournal.Format.FromBytes(row.First.Manifest, row.First.Payload)
            where isVisible(begun.Owner)
            select (begun.Id, row.Summary is { } bytes ? SessionJournal.ReadSummary(bytes) : null);
        return visible.Take(limit).ToList();

        IEnumerable<(JournalRow First, byte[]? Summary)> ReadAll()
        {
            while (journal.ReadSessionsBefore(position, Math.Max(limit, MinPageRows)) is [.., var last] page)
            {
                position = last.First.Ordering;
                foreach (var row in page)
                {
                    yield return row;
                }
            }
        }
    }
}
