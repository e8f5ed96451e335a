using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Lessons.Triggers;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Records;

namespace Hyperspace.Actors.Learning.Hooks;

/// <summary>
/// Follows the contexts of coding agents, and turns their events into occasions for the <see cref="LessonSelector"/>. This type is thread-safe.
/// </summary>
public sealed class HookAdvisor(LessonSelector selector, LessonOutcomes outcomes, IPeerDirectory directory, TimeProvider time)
{
    private const int MaxReasons = 5;

    private readonly HookSessionCache _sessions = new(time);

    /// <summary>Returns the reason to deny a requested tool, or the context to add after any other event. An empty string means no action.</summary>
    /// <param name="context">The agent's context.</param>
    /// <param name="observed">The event.</param>
    /// <param name="format">Formats the lessons.</param>
    /// <param name="cancellationToken">Canceled when the hook has timed out. The lessons are then delivered with the next event.</param>
    public async Task<string> RespondAsync(HookContext context, HookEvent observed, LessonFormat format, CancellationToken cancellationToken)
    {
        var text = new HookText(format);
        if (observed is HookEvent.ToolRequested call)
        {
            await CheckAsync(context, call, text, cancellationToken).ConfigureAwait(false);
            return text.ToString();
        }

        var calls = new CallObserver(outcomes, context.Observed);
        var recognized = await calls.RecognizeAsync(observed).ConfigureAwait(false);
        var session = Observe(context, recognized);
        var isResult = observed is HookEvent.ToolFinished;
        if (isResult)
        {
            await calls.RecordAsync(session.Errors).ConfigureAwait(false);
        }

        if (observed.AcceptsContext)
        {
            await AdviseAsync(context, session, text, cancellationToken).ConfigureAwait(false);
            var request = isResult ? calls.TakeRequest(session.Errors) : null;
            text.Write(request);
        }

        return text.ToString();
    }

    /// <summary>
    /// Returns where in its project the agent works that is calling this peer. An MCP server stays in the folder in which it started, so hooks know better.
    /// If agents are calling from several folders, the scope's own location is returned.
    /// </summary>
    public string LocateCaller(ProjectScope scope)
    {
        if (scope.Location.Length > 0)
        {
            return scope.Location;
        }

        var locations =
            from session in _sessions.ListCallingPeer()
            let place = Locate(session.WorkFolder)
            where place.Project == scope.Project
            select place.Location;
        return locations.Distinct().ToList() is [var only] ? only : scope.Location;
    }

    private ProjectScope Locate(string? folder) => directory.Projects.Resolve(folder is not null && Path.IsPathFullyQualified(folder) ? folder : null);

    private HookSession Observe(HookContext context, HookEvent observed)
    {
        var missed = observed is HookEvent.PromptSubmitted ? [] : FindMissedPrompts(context);
        return Update(context, known =>
        {
            var current = known.Calls >= context.CallsPerContext ? known.Observe(new HookEvent.ContextStarted()) : known;
            var next = current.CatchUp(missed).Observe(observed);
            return next with
            {
                IsLoaded = next.IsLoaded ?? context.IsLoaded,
                IsCallingPeer = context.CallsPeer && observed is HookEvent.ToolRequested,
                WorkFolder = (observed as HookEvent.ToolRequested)?.Action.FindFolder(context.Folder) ?? next.WorkFolder ?? context.Folder,
            };
        });
    }

    // A subagent starts without a prompt event, and a prompt can arrive before the peer listens.
    private List<string> FindMissedPrompts(HookContext context)
    {
        if (_sessions.Find(context.Id) is not null)
        {
            return [];
        }

        if (_sessions.Find(context.Session)?.Subtasks is [_, ..] tasks)
        {
            return [.. tasks.Select(task => task.Prompt)];
        }

        return context.FindPrompt() is { } prompt ? [prompt] : [];
    }

    private async Task CheckAsync(HookContext context, HookEvent.ToolRequested call, HookText text, CancellationToken cancellationToken)
    {
        var reader = new LessonReader(GetPlace(context, call.Action));
        var action = call.Action.In(context.Folder, reader.Scope.Checkout);
        Observe(context, call with { Action = action });
        var triggered = await selector.SelectAsync(reader, new Occasion.Triggered(action), cancellationToken).ConfigureAwait(false);
        if (triggered.Count == 0)
        {
            return;
        }

        IReadOnlyList<SelectedLesson> stopping = [];
        if (context.MayDeny)
        {
            stopping = await selector.SelectAsync(reader, new Occasion.Denial(action), cancellationToken).ConfigureAwait(false);
        }

        cancellationToken.ThrowIfCancellationRequested();
        Update(context, session =>
        {
            var fired = stopping.Where(selected => session.Stops.IsNew(selected.Lesson, action)).ToList();
            if (fired.Count == 0)
            {
                var stoppingIds = stopping.Select(stop => stop.Entry.Id);
                return session.Advise(triggered.ExceptBy(stoppingIds, advice => advice.Entry.Id), action);
            }

            var reasons = fired.Take(MaxReasons).Select(reason => (reason, IsMatch: false));
            var informed = text.Write(session, HookText.DenialHeading, reasons, int.MaxValue);
            return informed.Deny(fired, call.Attempt, action);
        });
    }

    // An agent that starts above its repositories enters one with each call.
    private ProjectScope GetPlace(HookContext context, AgentAction action)
    {
        if (context.Scope.Project is not null)
        {
            return context.Scope;
        }

        var place = Locate(action.FindFolder(context.Folder) ?? _sessions.Find(context.Id)?.WorkFolder);
        return context.Scope with { Project = place.Project, ProjectAliases = place.ProjectAliases, Checkout = place.Checkout };
    }

    private async Task AdviseAsync(HookContext context, HookSession before, HookText text, CancellationToken cancellationToken)
    {
        var reader = new LessonReader(context.Scope) { Has = lesson => before.IsLoaded!(lesson.Text) };
        var answers = new List<(HookQuery Query, IReadOnlyList<SelectedLesson> Lessons)>();
        foreach (var query in before.Queries)
        {
            var lessons = await selector.SelectAsync(reader, query.ToOccasion(), cancellationToken).ConfigureAwait(false);
            answers.Add((query, lessons));
        }

        var project = context.Scope.Project ?? "";
        var matches = answers.SelectMany(answer => answer.Lessons, (_, lesson) => (Lesson: lesson, IsMatch: true)).ToList();
        var informed = reader with
        {
            Has = lesson => reader.Has(lesson) || before.HasSeen(lesson.Id) || matches.Exists(match => match.Lesson.Entry.Id == lesson.Id),
        };
        IReadOnlyList<SelectedLesson> opening = [];
        if (!before.Opened.Contains(project))
        {
            opening = await SelectOpeningAsync(informed, before, cancellationToken).ConfigureAwait(false);
        }

        // Lessons must not count as shown if the hook has timed out.
        cancellationToken.ThrowIfCancellationRequested();
        Update(context, session =>
        {
            var advice = session.Advice.Select(lesson => (lesson, IsMatch: false)).Concat(matches.Where(match => !session.HasSeen(match.Lesson.Entry.Id)));
            var next = text.Write(session with { Advice = [] }, HookText.LessonsHeading, advice, DeliveryLimits.MatchTokens);
            if (!next.Opened.Contains(project))
            {
                text.Write(context.Notice);
                next = text.Write(
                    next.Open(project),
                    HookText.OpeningHeading,
                    opening.Select(lesson => (lesson, IsMatch: false)),
                    DeliveryLimits.OpeningTokens
                );
            }

            foreach (var (query, lessons) in answers)
            {
                next = next.Answer(query, [.. lessons.Select(lesson => lesson.Entry.Id)]);
            }

            return next;
        });
    }

    private async Task<IReadOnlyList<SelectedLesson>> SelectOpeningAsync(LessonReader reader, HookSession session, CancellationToken cancellationToken)
    {
        await outcomes.MeasureRecurringAsync(new(reader.Scope), cancellationToken).ConfigureAwait(false);
        var task = session.Queries.FindLast(query => query.Failure is null)?.Text;
        return await selector.SelectAsync(reader, new Occasion.Opening(task), cancellationToken).ConfigureAwait(false);
    }

    private HookSession Update(HookContext context, Func<HookSession, HookSession> transition)
    {
        var session = _sessions.Update(context.Id, transition);
        foreach (var observation in session.Observations)
        {
            if (observation.Result == OutcomeResult.Used)
            {
                outcomes.RecordDelivery(observation.Subject, context.Observed.Scope, observation.Tokens);
            }
            else
            {
                outcomes.RecordAction(observation.Subject, context.Observed, observation.Result);
            }
        }

        return session;
    }
}
