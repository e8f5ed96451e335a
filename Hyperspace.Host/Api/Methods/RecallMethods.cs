using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Delivery.Retrieval;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Learning.Recording;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Memory;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>learning.recall</c> API method.</summary>
internal sealed class RecallMethods(PeerActors actors, IPeerDirectory directory, LessonSelector selector, LessonResults lessons, RunInventory runs)
    : IApiMethods
{
    private const string LessonKind = "lesson";
    private const string RunKind = "run";
    private const string NoteKind = "note";
    private const int ShortIdLength = 8;

    // Reserved for the ID, author, date and evidence that are shown with each item.
    private const int HeaderTokens = 30;

    private static readonly string[] AllKinds = [LessonKind, RunKind, NoteKind];

    public IEnumerable<ApiMethod> All() => [ApiMethod.Create((Dto.LearningRecall request, CancellationToken ct) => RecallAsync(request, ct))];

    private async Task<IReadOnlyList<Dto.RecalledItem>> RecallAsync(Dto.LearningRecall request, CancellationToken cancellationToken)
    {
        var kinds = request.Kinds is { Count: > 0 } requested ? requested : AllKinds;
        if (kinds.Except(AllKinds).FirstOrDefault() is { } unknown)
        {
            throw JsonRpcException.BadParams($"Unknown kind '{unknown}'. Use one of: {string.Join(", ", AllKinds)}.");
        }

        var mode = Enum.Parse<RecallMode>(request.Mode, ignoreCase: true);
        var options = new RecallOptions(request.TaskType is { } tag ? TaskTypes.Normalize(tag) : null, actors.Scope.Project)
        {
            Scope = actors.Scope,
            Mode = mode,
            IsExplicit = mode == RecallMode.Recall,
            Command = request.Command,
            Tools = request.Tools ?? [],
            IncludesLessons = kinds.Contains(LessonKind),
            IncludesRuns = kinds.Contains(RunKind),
        };
        var hits = await selector.RecallAsync(request.Query, options, kinds.Contains(NoteKind) ? FindNotesAsync : null, cancellationToken);
        return await FitToBudgetAsync(hits, request.Query, request.TokenBudget, options, cancellationToken);

        async Task<IReadOnlyList<MemoryNote>> FindNotesAsync(string query)
        {
            var recall = new MemoryCommands.Recall(query, MemoryScopes.Circles) { Limit = RecallLimits.MaxCandidates };
            var found = await actors.AskAsync<ActorKeys.Memory, MemoriesFound>(recall, PeerActors.SearchTimeout, cancellationToken);
            return [.. found.Notes.Where(note => options.Scope.CallerMayRead(note.Audience, options.TaskType ?? TaskTypes.Default, directory))];
        }
    }

    private async Task<List<Dto.RecalledItem>> FitToBudgetAsync(
        IEnumerable<RecallHit> hits,
        string query,
        int tokenBudget,
        RecallOptions options,
        CancellationToken cancellationToken
    )
    {
        var items = new List<Dto.RecalledItem>();
        var remaining = tokenBudget;
        foreach (var hit in hits)
        {
            if (remaining <= HeaderTokens)
            {
                break;
            }

            TrajectoryView? whole = null;
            if (hit.Entry is RunEntry entry)
            {
                whole = await ReadRunAsync(entry, cancellationToken);
            }

            var run = whole is null ? null : Shorten(ExampleRules.Mask(whole, query));
            var text = whole is null ? hit.Text : ExampleRules.Mask(hit.Text, whole, query);
            var isDeletedRun = hit.Entry is RunEntry && run is null;
            var tokens = HeaderTokens + TokenCounter.Count(text) + (run is null ? 0 : CountTokens(run));
            if (tokens <= remaining && !isDeletedRun)
            {
                items.Add(ToApi(hit, run, options) with { Text = text });
                remaining -= tokens;
            }
        }

        return items;
    }

    /// <summary>Reads a run. Returns null if the run was deleted after it was indexed.</summary>
    private async Task<TrajectoryView?> ReadRunAsync(RunEntry entry, CancellationToken cancellationToken) =>
        (await runs.FindAsync(entry.Id, new(actors.Scope, IsReviewer: false)).WaitAsync(cancellationToken))?.Run;

    private TrajectoryView Shorten(TrajectoryView run) =>
        run with
        {
            Input = Shorten(run.Input),
            Output = Shorten(run.Output),
            Steps = [.. run.Steps.TakeLast(RecallLimits.MaxRunSteps).Select(Shorten)],
        };

    // The result of a stranger's tool is the stranger's text. Trust may have changed since the run was recorded.
    private TrajectoryStepView Shorten(TrajectoryStepView step)
    {
        var isLocalTool = !step.Name.Contains('/', StringComparison.Ordinal);
        var isTrusted = isLocalTool || directory.In(actors.Scope).IsTrusted(new ToolId(step.Name).GetProvider());
        return step with
        {
            Thought = Shorten(step.Thought),
            Input = Shorten(step.Input),
            Output = isTrusted ? Shorten(step.Output) : null,
            Error = isTrusted ? Shorten(step.Error) : null,
        };
    }

    private static string? Shorten(string? value) => value is null ? null : Truncation.ToLength(value, RecallLimits.MaxRunValueLength);

    private static int CountTokens(TrajectoryView run) =>
        TokenCounter.Count(string.Concat(run.Steps.Select(step => $"{step.Name} {step.Thought} {step.Input} {step.Output} {step.Error}\n")) + run.Output);

    private static string GetKind(RecallHit hit) =>
        hit.Entry switch
        {
            LessonEntry => LessonKind,
            RunEntry => RunKind,
            _ => NoteKind,
        };

    private static Contracts.Wire.TextOrigin GetOrigin(RecallHit hit)
    {
        if (hit.Entry is LessonEntry entry)
        {
            return entry.Lesson.Origin;
        }

        return hit.Note?.Origin ?? default;
    }

    private Dto.RecalledItem ToApi(RecallHit hit, TrajectoryView? run, RecallOptions options) =>
        new(
            GetKind(hit),
            hit.Id,
            hit.Id[..ShortIdLength],
            hit.Text,
            Math.Round(hit.Relevance, 3),
            hit.Author,
            hit.Entry is LessonEntry written ? LessonResults.GetAuthorName(written.Lesson, directory) : directory.GetDisplayName(hit.Author),
            hit.CreatedAt,
            hit.Project,
            hit.IsFromOtherProject(options),
            hit.Confirmations,
            hit.Entry is LessonEntry lesson ? lessons.ToApi(lesson) : null,
            run is null ? null : ApiResults.From(run, directory),
            OutsideText.GetName(GetOrigin(hit))
        );
}
