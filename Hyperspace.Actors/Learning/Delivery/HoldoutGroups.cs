using System.Collections.Concurrent;
using System.Globalization;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Records;

namespace Hyperspace.Actors.Learning.Delivery;

/// <summary>Assigns each conversation to one group of its playbook's holdout. This type is thread-safe.</summary>
internal sealed class HoldoutGroups(IRunStore runs)
{
    // A conversation from before the comparison joins it after this pause.
    private static readonly TimeSpan MaxPause = TimeSpan.FromDays(1);

    private readonly ConcurrentDictionary<PlaybookKey, HashSet<long>> _trials = [];
    private readonly ConcurrentDictionary<string, bool> _begun = [];

    /// <summary>Returns a run's group, and the probability with which it was held out. That is 0 for a run outside the comparison.</summary>
    public (bool IsHeldOut, double Share) Assign(PlaybookKey playbook, Conversation? conversation, double share, DateTimeOffset now)
    {
        if (conversation is null)
        {
            return default;
        }

        try
        {
            var (number, earlier) = conversation.Find(playbook, now, runs);
            if (earlier is not null && (earlier.Share > 0 || now - earlier.RecordedAt < MaxPause))
            {
                return (earlier.IsHeldOut, earlier.Share);
            }

            return IsTrial(playbook, number) ? default : (RunKeys.HashToNumber(number.ToString(CultureInfo.InvariantCulture)) < share * long.MaxValue, share);
        }
        catch (Exception e) when (RecordStore.IsFailure(e))
        {
            // A failing disk must not cost the agent its lessons. Recording the run reports it.
            return default;
        }
    }

    private bool HasBegun(string taskType) => _begun[taskType] = _begun.GetValueOrDefault(taskType) || runs.HasComparedRuns(taskType);

    // A developer who tries a first correction must see its effect. A restart before the comparison has begun renews the trials.
    private bool IsTrial(PlaybookKey playbook, long conversation)
    {
        var trials = _trials.GetOrAdd(playbook, _ => []);
        var hasRoom = trials.Count < RunLogLimits.TrialConversations && !HasBegun(playbook.TaskType);
        lock (trials)
        {
            return trials.Contains(conversation) || (hasRoom && trials.Add(conversation));
        }
    }
}
