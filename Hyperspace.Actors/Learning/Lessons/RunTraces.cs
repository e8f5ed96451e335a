using Akka.Hosting;
using Google.Protobuf;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Actors.Learning.Recording;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Lessons;

/// <inheritdoc/>
internal sealed class RunTraces(IRunStore store, LessonProjection view, IReadOnlyActorRegistry registry) : IRunTraces
{
    private const string Incomplete = "The runs were erased, but their lessons or their calls' results may remain. This is retried every hour.";

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    /// <inheritdoc/>
    public Task EraseResultsAsync(IEnumerable<ByteString> tags)
    {
        var valid = tags.Where(tag => tag.Length == PaidOutcomes.TagBytes).ToList();
        if (valid.Count == 0)
        {
            return Task.CompletedTask;
        }

        return AskAsync<ActorKeys.CallHistory>(new EraseResults(valid));
    }

    /// <inheritdoc/>
    public async Task<List<LessonInfo>> WithholdLessonsAsync(List<RunRated> changes)
    {
        var affected = new List<LessonInfo>();
        foreach (var runs in changes.GroupBy(change => change.TaskType))
        {
            // The reflector withholds the lessons from feedback, and may still be saving a lesson about these runs.
            await AskAsync<LearningKeys.Reflectors>(new ConfirmChanges(runs.Key, runs.Where(change => change.IsErased).ToList())).ConfigureAwait(false);
            if (!await view.WaitAsync().ConfigureAwait(false))
            {
                throw new IOException(Incomplete);
            }

            var citations = runs.SelectMany(change => new[] { change.Run.Locator, change.ExampleId }).ToHashSet();
            var citing = view.List(runs.Key, ProjectScope.Unrestricted).Where(lesson => lesson.Sources.Any(citations.Contains)).ToList();
            if (citing.Where(lesson => !lesson.Sources.Any(IsStored)).Select(lesson => lesson.Id).ToList() is { Count: > 0 } ids)
            {
                await AskAsync<LearningKeys.Curators>(new PlaybookMessages.Withhold(runs.Key, ids) { Scope = ProjectScope.Unrestricted }).ConfigureAwait(false);
            }

            affected.AddRange(view.List(runs.Key, ProjectScope.Unrestricted).Where(lesson => lesson.Sources.Any(citations.Contains) || IsWithheld(lesson)));
        }

        return affected;
    }

    private static bool IsWithheld(LessonInfo lesson) => lesson.Stage.Explanation?.Contains(PlaybookSelection.ErasedReason, StringComparison.Ordinal) == true;

    // A lesson cites a conversation by its locator, and an example by its ID.
    private bool IsStored(string citation) => (store.Find(citation) ?? store.Find(RunKeys.GetLocator(citation))) is not null;

    private async Task AskAsync<TKey>(object command)
    {
        var actor = await registry.GetAsync<TKey>().ConfigureAwait(false);
        var reply = await actor.AskEntityAsync<object>(command, Timeout, (_, _) => new(ErrorCodes.Timeout, "The request timed out.")).ConfigureAwait(false);
        if (reply.Refusal is { } refusal)
        {
            throw new IOException($"{Incomplete} {refusal.Message}");
        }
    }
}
