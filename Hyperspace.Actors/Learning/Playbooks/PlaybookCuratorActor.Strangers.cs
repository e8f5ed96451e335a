using Akka.Actor;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>
/// Keeps strangers' lessons separate from the playbook, so that they cannot displace, reword or prune a trusted lesson. Strangers' lessons are never
/// persisted. After a restart, they are fetched from the index again.
/// </summary>
internal sealed partial class PlaybookCuratorActor
{
    private PlaybookCuratorState _strangers;
    private (PlaybookCuratorState Strangers, long Trust, Playbook Playbook)? _cachedPublicPlaybook;
    private Action? _onTrustChanged;

    protected override void PreStart()
    {
        var self = Self;
        Access.Directory.Changed += _onTrustChanged = () => self.Tell(new PlaybookMessages.TrustChanged());
        base.PreStart();
    }

    protected override void PostStop()
    {
        Access.Directory.Changed -= _onTrustChanged;
        base.PostStop();
    }

    private PlaybookCuratorState CreateStrangersState() =>
        PlaybookCuratorState.Empty(_state.TaskType, _state.Playbook.Self, _services.Reflector, PlaybookLimits.Strangers);

    /// <summary>Moves an author's records into the playbook when the author becomes trusted.</summary>
    private void OnTrustChanged()
    {
        // The end of a review can make a correction effective.
        SchedulePrune();
        var records = _strangers.Envelopes.ToLookup(Access.IsTrusted);
        if (records.Contains(true))
        {
            var empty = CreateStrangersState().WithRuns(_strangers.Runs);
            _strangers = records[false].Aggregate(empty, (state, envelope) => state.Add(envelope, out _));
            OnIngest(new TaskTypeMessages.Ingest([.. records[true]]));
        }
    }

    /// <summary>Returns the strangers' lessons that are not in the playbook, ranked by author reputation.</summary>
    private IReadOnlyList<BulletView> GetPublicBullets()
    {
        var trusted = GetPlaybook();
        var version = _services.Trust?.Version ?? 0;
        if (_cachedPublicPlaybook is not { } cached || cached.Strangers != _strangers || cached.Trust != version)
        {
            // The journal holds the records of authors that are no longer trusted, and those from before audiences existed.
            var (received, stored) = (_strangers.Playbook.Select(Access.IsFromStranger), _state.Playbook.Select(Access.IsFromStranger));
            var records = new PlaybookRecords([.. received.Insights, .. stored.Insights], [.. received.Tombstones, .. stored.Tombstones]);
            var weights = _services.Trust is { } trust ? new AuthorWeights(_state.Playbook.Self, trust.GetWeight) : AuthorWeights.Uniform(_state.Playbook.Self);
            _cachedPublicPlaybook = cached = (_strangers, version, _strangers.BuildPlaybook(weights, records));
        }

        return [.. cached.Playbook.Visible.Where(bullet => trusted.FindDraft(bullet.Id) is null).Take(Playbook.MaxBullets)];
    }
}
