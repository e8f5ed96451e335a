using Hyperspace.Actors.Learning.Recording;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Learning.Sharing;
using Hyperspace.Actors.Network.Access;

namespace Hyperspace.Actors.Learning.Examples;

/// <summary>The runs of one task type that <see cref="ExampleSelection"/> selected, and the changes since then. This type is not thread-safe.</summary>
internal sealed class ExampleIndex(string taskType, IRunStore store, RunCopies copies, RunInventory inventory, ExampleChanges changes, IPeerDirectory directory)
    : IDisposable
{
    private Dictionary<string, StoredTrajectory> _runs = [];
    private long? _trustVersion;
    private int _changeCount;

    /// <summary>The runs as of the last update, best first. The list is never modified.</summary>
    public IReadOnlyList<StoredTrajectory> BestFirst { get; private set; } = [];

    /// <summary>Returns the selected runs of this peer and of others, in no particular order.</summary>
    public static IEnumerable<RankedExample> Select(string taskType, IRunStore store, RunCopies copies) =>
        store.RankExamples(taskType, new()).UnionBy(copies.RankExamples(taskType, new()), run => run.Id);

    /// <summary>Reads all changes that were acknowledged before this call.</summary>
    public async Task UpdateAsync()
    {
        await copies.WaitAsync().ConfigureAwait(false);
        var version = directory.Version;
        var changed = changes.Take(taskType);
        _changeCount += changed?.Count ?? 0;
        var isSelectionStale = changed is null || _changeCount > ExampleChanges.MaxChanges || _trustVersion != version;
        if (!isSelectionStale && changed!.Count == 0)
        {
            return;
        }

        // A failed read leaves no version, so that the next update starts over.
        var known = _trustVersion is null || changed is null ? [] : _runs.ExceptBy(changed, run => run.Key).ToDictionary();
        _trustVersion = null;
        var ids = isSelectionStale ? Select(taskType, store, copies).Select(run => run.Id) : known.Keys.Concat(changed!);
        _runs = ids.Select(id => known.GetValueOrDefault(id) ?? inventory.FindExample(id)).OfType<StoredTrajectory>().ToDictionary(run => run.Id);
        BestFirst = [.. _runs.Values.Order(StoredTrajectory.BestFirst)];
        _changeCount = isSelectionStale ? 0 : _changeCount;
        _trustVersion = version;
    }

    /// <inheritdoc/>
    public void Dispose() => changes.Forget(taskType);
}
