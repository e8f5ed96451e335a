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
internal sealed class CatalogSources(PeerOptions options, ITrajectoryStore store, IPeerDirectory directory, IReadOnlyActorRegistry registry) : ICatalogSources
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

    public Task<IReadOnlyDictionary<string, long>> GetRunChecksumsAsync(string? taskType) => store.GetChecksumsAsync(taskType, directory.IsTrusted);

    public async Task<TaskTypeEntries> ReadAsync(string taskType, CancellationToken cancellationToken)
    {
        var taskTypes = await registry.GetAsync<LearningExtensions.TaskTypes>(cancellationToken).ConfigureAwait(false);
        var reply = await taskTypes.AskAsync<object>(new TaskTypeMessages.GetCatalogEntries(taskType), ReadTimeout, cancellationToken).ConfigureAwait(false);
        return reply as TaskTypeEntries ?? throw new IOException(((Refusal)reply).Message);
    }
}
