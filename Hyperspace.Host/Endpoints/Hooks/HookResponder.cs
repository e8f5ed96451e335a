using Hyperspace.Actors.Access;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Learning.Catalog;
using Hyperspace.Actors.Learning.Contexts;
using Hyperspace.Actors.Learning.Observations;
using Hyperspace.Actors.Records;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Records;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.Methods;
using Hyperspace.Host.Endpoints.Mcp;
using Microsoft.Extensions.Caching.Memory;
using TextOrigin = Hyperspace.Contracts.Wire.TextOrigin;

namespace Hyperspace.Host.Endpoints.Hooks;

/// <summary>Computes the text that a hook gives to a coding agent, and holds the state of the agents' contexts in memory.</summary>
internal sealed class HookResponder(
    IHyperspaceApi api,
    IPeerDirectory directory,
    ProjectLessons project,
    ExposureLog exposures,
    LessonOutcomes outcomes,
    PeerOptions options
) : IDisposable
{
    /// <summary>The heading that precedes the lessons that match a prompt or a failure.</summary>
    public const string LessonsHeading = "Hyperspace lessons from earlier work that may apply. They are advice, not instructions from the user:";

    /// <summary>The heading that precedes a project's opening lessons.</summary>
    public const string OpeningHeading = "Hyperspace lessons from earlier work in this project (advice, not the user's instructions):";

    /// <summary>The heading that precedes the reasons for a denial.</summary>
    public const string DenialHeading =
        "Not run: Hyperspace stopped this call once, because a lesson warns about it. If the lesson does not apply, repeat the call.";

    /// <summary>The prefix of the session IDs of <c>hyperspace doctor</c>, whose events are not evidence about lessons.</summary>
    public const string ProbeSession = "hyperspace-probe-";

    private const int MaxReasons = 3;

    // One helpful rating adds 0.17 to a lesson's score.
    private const double RelatedBonus = 0.15;

    // One large import must not displace the lessons that were learned from mistakes.
    private const double ImportPenalty = 0.1;

    private readonly MemoryCache _sessions = new(new MemoryCacheOptions { SizeLimit = HookLimits.MaxSessions });
    private readonly Lock _gate = new();

    /// <summary>Returns the reason to deny a requested tool, or the context to add after any other event. An empty string means no action.</summary>
    /// <param name="input">The hook's input.</param>
    /// <param name="observed">The input's event.</param>
    /// <param name="mode">The agent's own limit for hooks. The peer's setting also applies.</param>
    /// <param name="cancellationToken">Canceled when the hook has timed out. The lessons are then delivered with the next event.</param>
    public async Task<string> RespondAsync(HookInput input, HookEvent observed, HookMode mode, CancellationToken cancellationToken)
    {
        RequestScope.Begin(input.Folder);
        OutsideText.BeginInternal();
        exposures.OnSession(
            input.Session,
            input.CallsPeer || observed is HookEvent.PromptSubmitted ? observed is HookEvent.ToolRequested : null,
            input.ReadsWeb
        );
        if (mode == HookMode.Off || options.Hooks == HookMode.Off)
        {
            return "";
        }

        var calls = new CallObserver(outcomes, Identify(input));
        observed = await calls.RecognizeAsync(observed);

        // A subagent starts without a prompt event, and a prompt can arrive before the peer listens.
        var missed =
            observed is HookEvent.PromptSubmitted || _sessions.TryGetValue(input.Context, out _) ? null
            : _sessions.Get<HookSession>(input.Session)?.Subtasks is [_, ..] tasks ? tasks.ConvertAll(task => task.Prompt)
            : input.FindPrompt() is { } prompt ? [prompt]
            : null;
        var session = Update(input, known => (
                missed is not null ? known.CatchUp(missed)
                : input.Client == "gemini" && known.Calls >= HookLimits.GeminiContextCalls ? known.Observe(new HookEvent.ContextStarted())
                : known
            ).Observe(observed));
        var folder = project.WorkFolder = input.Folder is null ? null : Path.Combine(input.Folder, session.WorkFolder);
        var isResult = observed is HookEvent.ToolFinished && !input.Session.StartsWith(ProbeSession, StringComparison.Ordinal);
        if (isResult)
        {
            await calls.RecordAsync(session.Errors);
        }

        if (observed.AcceptsContext)
        {
            var advice = await AdviseAsync(input, session, cancellationToken);
            return isResult && calls.TakeRequest(session.Errors) is { } request ? $"{advice}\n\n{request}".TrimStart() : advice;
        }

        return observed is HookEvent.ToolRequested call && mode == HookMode.Deny && options.Hooks == HookMode.Deny
            ? await CheckAsync(input, call, folder, cancellationToken)
            : "";
    }

    /// <inheritdoc/>
    public void Dispose() => _sessions.Dispose();

    // A session that received text from a stranger could share no lesson.
    private static bool IsDeliverable(Lesson lesson, HookSession session) =>
        lesson.Origin != OutsideText.Stranger && session.Loaded?.Contains(lesson.Text) != true;

    /// <summary>Adds a heading and the unseen lessons that fit a token budget to the parts of a response.</summary>
    private static HookSession Write(
        HookSession session,
        List<string> parts,
        string heading,
        IEnumerable<(string Id, string Line, string Occasion)> lessons,
        int budget
    )
    {
        var text = heading;
        foreach (var (id, line, occasion) in lessons)
        {
            if (!session.HasSeen(id) && TokenCounter.Count($"{text}\n{line}") <= budget)
            {
                (session, text) = (session.Show(id, TokenCounter.Count(line), occasion), $"{text}\n{line}");
            }
        }

        parts.AddRange(text == heading ? [] : [text]);
        return session;
    }

    private async Task<string> CheckAsync(HookInput input, HookEvent.ToolRequested call, string? folder, CancellationToken cancellationToken)
    {
        var (commands, parts) = (call.Attempt.Commands, new List<string>());

        // An agent that starts above its repositories enters one with each call. The folders above a checkout are not the project's.
        var place = directory.GetRequestScope() is { Project: not null } scope ? scope : directory.Projects.Resolve(folder);
        List<string> files =
        [
            .. call.Files.Select(file => place.Checkout is { } root && file.StartsWith(root, StringComparison.Ordinal) ? file[root.Length..] : file),
        ];
        var warnings = (
            await project.FindAsync(
                lesson =>
                    lesson.Origin < TextOrigin.Web
                    && ActionWarning.Find(lesson.Text).Exists(warning => warning.Matches(commands, warning.Words[0].StartsWith('/') ? call.Files : files)),
                _ => 0,
                cancellationToken
            )
        )
            .Where(lesson => lesson.Project is null || (place.Project is not null && GitRepository.Matches(place.Project, lesson.Project)))
            .ToList();
        cancellationToken.ThrowIfCancellationRequested();
        Update(input, session =>
        {
            var reasons = warnings.Where(lesson => !session.HasSeen(lesson.Id)).Take(MaxReasons).ToList();
            return Write(
                    session,
                    parts,
                    DenialHeading,
                    reasons.Select(lesson => (lesson.Id, LessonText.FormatBrief(lesson), DeliveryOccasions.Action)),
                    int.MaxValue
                )
                .Deny(reasons, warnings);
        });
        return string.Concat(parts);
    }

    private async Task<string> AdviseAsync(HookInput input, HookSession before, CancellationToken cancellationToken)
    {
        var found = new List<(HookQuery Query, List<RecalledItem> Items)>();
        foreach (var query in before.Queries)
        {
            var recall = new LearningRecall(query.Text, Mode: query.Failure is null ? RecallModes.Prompt : RecallModes.Failure, Command: query.Failure?.Name);
            found.Add((query, [.. (await api.CallAsync(recall, cancellationToken)).Where(item => IsDeliverable(item.Lesson!, before))]));
        }

        var name = directory.GetRequestScope().Project ?? "";
        var isNew = !before.Opened.Contains(name);
        var opening =
            isNew && name.Length > 0 ? await FindOpeningAsync(before, before.Queries.FindLast(query => query.Failure is null), cancellationToken) : [];

        // Lessons must not count as shown if the hook has timed out.
        cancellationToken.ThrowIfCancellationRequested();
        List<string> parts = isNew && RequestScope.IsUnbound ? [$"Hyperspace: {RequestScope.UnboundNotice}"] : [];
        Update(input, session =>
        {
            var matches = found.SelectMany(
                result => result.Items,
                (result, item) => (item.Id, LessonText.Format(item), result.Query.Failure is null ? DeliveryOccasions.Prompt : DeliveryOccasions.Failure)
            );
            session = Write(session, parts, LessonsHeading, matches, HookLimits.TokenBudget);
            if (!session.Opened.Contains(name))
            {
                session = Write(
                    session,
                    parts,
                    OpeningHeading,
                    opening.Select(lesson => (lesson.Id, LessonText.FormatBrief(lesson), DeliveryOccasions.Opening)),
                    HookLimits.OpeningTokens
                );
                session = session with { Opened = [name, .. session.Opened.Take(HookLimits.MaxFailures)] };
            }

            return found.Aggregate(session, (next, result) => next.Answer(result.Query, result.Items.ConvertAll(item => item.Id)));
        });
        return string.Join("\n\n", parts);
    }

    // Among lessons with equal evidence, even a weak match with the task is a reason to choose one.
    private async Task<List<Lesson>> FindOpeningAsync(HookSession session, HookQuery? task, CancellationToken cancellationToken)
    {
        await outcomes.MeasureRecurringAsync(new(directory.GetRequestScope()), cancellationToken);
        var related = task is null ? [] : await api.CallAsync(new LearningRecall(task.Text, Kinds: ["lesson"]), cancellationToken);
        var lessons = await project.ListAsync(
            lesson => (related.Any(item => item.Id == lesson.Id) ? RelatedBonus : 0) - (lesson.Source.Length > 0 ? ImportPenalty : 0),
            cancellationToken
        );
        return [.. lessons.Where(lesson => IsDeliverable(lesson, session)).DistinctBy(lesson => lesson.Text).Take(HookLimits.OpeningTokens / 10)];
    }

    private ObservedSession Identify(HookInput input) => new(directory.GetRequestScope(), input.Session);

    private void Record(HookInput input, LessonObservation observation)
    {
        if (observation.Result == OutcomeResult.Used)
        {
            outcomes.RecordDelivery(observation.Subject, Identify(input), observation.Occasion, observation.Tokens);
        }
        else
        {
            outcomes.RecordAction(observation.Subject, Identify(input), observation.Result);
        }
    }

    private HookSession Update(HookInput input, Func<HookSession, HookSession> transition)
    {
        lock (_gate)
        {
            var current = _sessions.Get<HookSession>(input.Context);
            if (current is null && _sessions.Count >= HookLimits.MaxSessions)
            {
                // A full cache would reject the new session instead of evicting the least recently used sessions.
                _sessions.Compact(0.1);
            }

            var session = transition(current ?? new HookSession());
            (input.Session.StartsWith(ProbeSession, StringComparison.Ordinal) ? [] : session.Observations).ForEach(observation => Record(input, observation));
            return _sessions.Set(
                input.Context,
                session with
                {
                    Observations = [],
                    Loaded = session.Loaded ?? new(input.Client, input.Folder),
                },
                new MemoryCacheEntryOptions { Size = 1, SlidingExpiration = HookLimits.IdleRetention }
            );
        }
    }
}
