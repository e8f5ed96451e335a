using Hyperspace.Actors.Common;
using Hyperspace.Actors.Learning.Catalog;
using Hyperspace.Actors.Learning.Trajectories;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>Supplies the task type's trusted lessons and example runs to the <see cref="LessonCatalog"/>.</summary>
internal sealed partial class PlaybookCuratorActor
{
    private long? _reportedSequenceNr;

    // Recovery and strangers' lessons do not change the catalog.
    private void InvalidateCatalog()
    {
        if (_reportedSequenceNr < LastSequenceNr)
        {
            _services.Trajectories.InvalidateCatalog(_state.TaskType);
        }

        _reportedSequenceNr = LastSequenceNr;
    }

    private TaskTypeEntries GetCatalogEntries()
    {
        var lessons = GetPlaybook()
            .All.Where(bullet => !bullet.IsHidden)
            .Select(bullet => new LessonEntry(_state.TaskType, bullet.View with { Sources = bullet.View.IsGenerated ? [] : bullet.View.Sources })
            {
                Aliases = bullet.Members.Where(id => id != bullet.View.Id).ToArray(),
            });
        var examples = _state
            .Runs.Where(run => run is { IsExemplar: true, HasInput: true })
            .DistinctBy(run => (run.Goal, run.Audience.Owner))
            .Take(CatalogLimits.MaxRunsPerTaskType);

        // Strangers' runs are left out, so that they cannot make the list grow. The checksum of the runs changes when such an author becomes trusted.
        var runs = (_runs ?? []).Where(run => !run.Audience.IsPublic || Access.IsTrusted(run)).ToList();
        var peers = _state
            .Envelopes.Select(envelope => AuthorIdCache.GetString(envelope.Author))
            .Concat(runs.SelectMany(run => run.Providers.Append(run.Author)));
        var circles = _state.Envelopes.Select(envelope => envelope.Audience.CircleId).Concat(runs.Select(run => run.Audience.CircleId)).OfType<string>();
        return new TaskTypeEntries([.. lessons, .. examples.Select(ToCatalogEntry)], LastSequenceNr, [.. peers.Distinct()], [.. circles.Distinct()]);
    }

    private RunEntry ToCatalogEntry(StoredTrajectory stored)
    {
        var run = stored.Parse();
        var text = Truncation.ToBytes(run.Input, CatalogLimits.MaxRunTextBytes);
        var recordedAt = DateTimeOffset.FromUnixTimeMilliseconds((long)run.RecordedMs);
        return new RunEntry(stored.Id, _state.TaskType, text, stored.Author, stored.Audience, recordedAt, stored.Reward);
    }
}
