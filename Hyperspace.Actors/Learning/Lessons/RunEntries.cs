using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Learning.Examples;
using Hyperspace.Actors.Learning.Recording;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Learning.Sharing;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>Supplies the <see cref="LessonCatalog"/> with the examples of each <see cref="TrajectoryActor"/>, for searches. This type is thread-safe.</summary>
internal sealed class RunEntries(
    RunFile file,
    IRunStore store,
    RunCopies copies,
    RunInventory inventory,
    TrajectoryServices services,
    LessonCatalog catalog,
    IReadOnlyActorRegistry registry,
    ILogger<RunEntries> log
)
{
    private static readonly TimeSpan LoadTimeout = TimeSpan.FromSeconds(30);

    private static readonly RunReader Everything = new(ProjectScope.Unrestricted, IsReviewer: false);

    private readonly Lock _gate = new();
    private readonly Dictionary<string, List<string>> _entryIds = [];
    private Task _lastTurn = Task.CompletedTask;
    private long? _trustVersion;

    /// <summary>Updates the entries of the changed task types. Waits for at most <see cref="CatalogLimits.MaxWait"/>, and logs a failure.</summary>
    public async Task UpdateAsync()
    {
        Task turn;
        lock (_gate)
        {
            turn = _lastTurn = _lastTurn.ContinueWith(_ => UpdateStaleAsync(), TaskScheduler.Default).Unwrap();
        }

        await turn.WaitAsync(CatalogLimits.MaxWait, services.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task UpdateStaleAsync()
    {
        try
        {
            await copies.WaitAsync().ConfigureAwait(false);
            var version = services.Access.Directory.Version;
            var stale = file.Changes.TakeTaskTypes();
            var hasTrustChanged = version != _trustVersion;
            if (hasTrustChanged)
            {
                var stored = await inventory.ListTaskTypesAsync(Everything).ConfigureAwait(false);
                foreach (var taskType in stored.Union(_entryIds.Keys).Except(stale).ToList())
                {
                    SetEntries(taskType, ReadBest(taskType));
                }
            }

            foreach (var taskType in stale)
            {
                var request = new TrajectoryMessages.GetWorkingSet(taskType);
                var reply = await registry.Get<LearningKeys.Examples>().AskAsync<object>(request, LoadTimeout).ConfigureAwait(false);
                var runs = reply as TrajectoryMessages.WorkingSet ?? throw new IOException(((Refusal)reply).Message);
                SetEntries(taskType, services.Access.SelectTrusted(runs.BestFirst));
            }

            if (_trustVersion is null)
            {
                services.Vectors?.Sweep(VectorKind.Run);
            }

            _trustVersion = version;
        }
        catch (Exception e) when (e is AskTimeoutException or ObjectDisposedException || RecordStore.IsFailure(e))
        {
            _trustVersion = null;
            log.Log(e is ObjectDisposedException ? LogLevel.Debug : LogLevel.Warning, "Failed to read the runs. The next search retries: {Reason}", e.Message);
        }
    }

    // A task type's actor would load six times as many runs, which most task types do not need after a start.
    private List<StoredTrajectory> ReadBest(string taskType)
    {
        var ranked = ExampleIndex.Select(taskType, store, copies).OrderByDescending(run => (run.Reward, run.WallMs, run.Counter));
        HashSet<string> goals = [];
        List<StoredTrajectory> runs = [];
        foreach (var rank in ranked.Where(rank => goals.Count < CatalogLimits.MaxRunsPerTaskType || goals.Contains(rank.Goal)))
        {
            if (inventory.FindExample(rank.Id) is { } found && services.Access.SelectTrusted([found]) is [{ IsExemplar: true, HasInput: true } run])
            {
                goals.Add(rank.Goal);
                runs.Add(run);
            }
        }

        return [.. runs.Order(StoredTrajectory.BestFirst)];
    }

    private void SetEntries(string taskType, IReadOnlyList<StoredTrajectory> runs)
    {
        var examples = runs.Where(run => run is { IsExemplar: true, HasInput: true })
            .GroupBy(run => (run.Goal, run.Audience.Owner))
            .Select(same => same.MaxBy(run => run.Detail)!);
        var entries = examples.Take(CatalogLimits.MaxRunsPerTaskType).Select(stored => CreateEntry(taskType, stored)).ToList();
        var previous = _entryIds.GetValueOrDefault(taskType) ?? [];
        _entryIds[taskType] = entries.ConvertAll(entry => entry.Id);
        catalog.Apply(new CatalogChange([.. entries], [.. previous.Except(_entryIds[taskType])]));
    }

    private static RunEntry CreateEntry(string taskType, StoredTrajectory stored)
    {
        var run = stored.Parse();
        var text = Truncation.ToBytes(run.Input, CatalogLimits.MaxRunTextBytes);
        return new RunEntry(stored.Id, taskType, text, stored.Author, stored.Audience, SignedLesson.ToDate(run.RecordedMs), stored.Reward);
    }
}
