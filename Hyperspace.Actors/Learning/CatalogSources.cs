using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Learning.Catalog;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Actors.Persistence;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Learning;

/// <summary>Reads the catalog's sources: the playbook journals, the run store and the task type entities. All of these belong to the leader process.</summary>
internal sealed class CatalogSources(PeerOptions options, TrajectoryStore store, IPeerDirectory directory, IReadOnlyActorRegistry registry) : ICatalogSources
{
    private const string IdPrefix = "learning-";
    private const string IdSuffix = "-playbook";

    private static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(20);

    public IReadOnlyDictionary<string, long> GetSequenceNumbers()
    {
        using var journal = JournalAccess.OpenReader(options, Journals.Default);
        return journal
            .GetLastSequenceNumbers(IdPrefix, IdSuffix)
            .ToDictionary(playbook => playbook.Key[IdPrefix.Length..^IdSuffix.Length], playbook => playbook.Value, StringComparer.Ordinal);
    }

    public async Task<IReadOnlyDictionary<string, long>> GetRunChecksumsAsync(string? taskType)
    {
        var checksums = new Dictionary<string, long>();
        foreach (var name in taskType is null ? await store.GetTaskTypesAsync().ConfigureAwait(false) : [taskType])
        {
            var runs = await store.LoadAsync(name, TrajectoryLimits.Default).ConfigureAwait(false);
            checksums[name] = runs.Where(run => directory.IsTrusted(run.Author.ToString())).Sum(run => Convert.ToInt64(run.Id[..8], 16));
        }

        return checksums;
    }

    public async Task<TaskTypeEntries> ReadAsync(string taskType, CancellationToken cancellationToken)
    {
        var taskTypes = await registry.GetAsync<LearningExtensions.TaskTypes>(cancellationToken).ConfigureAwait(false);
        var reply = await taskTypes.AskAsync<object>(new TaskTypeMessages.GetCatalogEntries(taskType), ReadTimeout, cancellationToken).ConfigureAwait(false);
        return reply as TaskTypeEntries ?? throw new IOException(((Refusal)reply).Message);
    }
}
