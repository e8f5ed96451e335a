using Hyperspace.Actors.Persistence.Sqlite;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>Erases the text of retracted lessons from the journal and from the list of shared data.</summary>
internal sealed partial class PlaybookCuratorActor
{
    private bool _hasUnsavedRetractions;
    private long _lastRetractionSnapshot = -1;

    protected override void OnHistoryDeleted(long sequenceNr)
    {
        if (sequenceNr <= _lastRetractionSnapshot)
        {
            SqliteJournals.EraseDeleted(Context.System);
        }
    }

    private void SaveSnapshotIfDue()
    {
        // A snapshot deletes the earlier events, which still contain the retracted text.
        if (_pace.IsDue(_state.Envelopes.Sum(envelope => (long)envelope.Bytes.Length)) || _hasUnsavedRetractions)
        {
            _lastRetractionSnapshot = _hasUnsavedRetractions ? LastSequenceNr : _lastRetractionSnapshot;
            _hasUnsavedRetractions = false;
            SaveSnapshot(_state.ToSnapshot());
        }
    }

    private List<string> FindRetractedTexts(IEnumerable<PlaybookDelta> deltas)
    {
        var ids = deltas.SelectMany(delta => delta.Bullets).Where(PlaybookRules.IsRetraction).Select(bullet => bullet.RetractedId).ToHashSet();
        return ids.Count == 0 ? [] : [.. _state.Playbook.Records.Where(r => r.HasText && ids.Contains(r.BulletId)).Select(r => r.Count.Text).Distinct()];
    }

    private void EraseFromSharedList(List<string> texts)
    {
        if (texts.Count > 0 && _services.Trajectories.SharedList is { } list)
        {
            var taskType = _state.TaskType;
            _ = Task.Run(() => list.EraseLessons(taskType, texts));
        }
    }
}
