using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Api.JsonRpc;
using StepKinds = Hyperspace.Contracts.State.StepKinds;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>A tool that an agent called, and the outcome. The calls of a private tool never leave the peer.</summary>
internal sealed record CalledTool(string Id, bool IsPrivate, bool HasFailed);

/// <summary>Saves an agent's lessons with the network tools that they declare. A lesson's text never selects a tool or an audience.</summary>
/// <param name="caller">The calling agent.</param>
/// <param name="run">The agent's run.</param>
/// <param name="trace">The steps of the current task.</param>
internal sealed class LessonRecorder(AgentCaller caller, AgentRun run, IReadOnlyList<TraceStep> trace)
{
    private const int MaxSuggestedTools = 20;

    /// <summary>The tool calls of the current task, oldest first.</summary>
    public IReadOnlyList<CalledTool> Calls { get; } =
    [.. from step in trace where step.Kind is StepKinds.Tool or StepKinds.Private select new CalledTool(step.Name, step.Kind == StepKinds.Private, !step.Ok)];

    private IEnumerable<CalledTool> RecentCalls => run.ReportedCalls.Concat(Calls);

    /// <summary>Creates a recorder for the run's current task.</summary>
    public static async Task<LessonRecorder> CreateAsync(AgentCaller caller, AgentRun run, CancellationToken cancellationToken)
    {
        var session = await run.Api.CallAsync(new StateGet(await run.GetSessionIdAsync(cancellationToken), TaskText: false), cancellationToken);
        return new(caller, run, session.Trace!);
    }

    /// <summary>Returns the IDs of the tools that a lesson declares: its own tool, and the called tools that its triggers name.</summary>
    public List<string> ResolveTools(string? tool, IReadOnlyList<LessonTrigger>? triggers)
    {
        var triggered = (triggers ?? []).SelectMany(trigger => Resolve(trigger.Tool)).Intersect(RecentCalls.Select(call => call.Id));
        return [.. Resolve(tool).Union(triggered).Take(PlaybookRules.MaxTools)];
    }

    /// <summary>
    /// Saves a lesson. Saving a text again in the same run updates its lesson. Outside any repository, only a lesson that declares a called network tool is
    /// shared, without its task.
    /// </summary>
    public async Task<Lesson> SaveAsync(LessonsAdd add, string? tool, bool mayShare, CancellationToken cancellationToken)
    {
        var earlier = run.GetSavedLessonId(add.Text) is { } id ? await caller.Lessons.GetAsync(id, cancellationToken) : null;
        add = add with { TaskType = add.TaskType ?? earlier?.TaskType, Before = add.Before ?? earlier?.Before, Tools = ResolveTools(tool, add.Before) };
        if (earlier is { Audience: not PeerDirectoryExtensions.PrivateName })
        {
            add = add with { Tools = [.. add.Tools.Union(earlier.Tools).Take(PlaybookRules.MaxTools)] };
        }

        if (run.IsKeptPrivate(add.Text))
        {
            mayShare = false;
            add = add with { Audience = PeerDirectoryExtensions.PrivateName };
        }

        var scope = caller.Directory.GetRequestScope();
        var declaresCalledTool = RecentCalls.Any(call => add.Tools.Contains(call.Id) && IsNetworkCall(call));
        var widens = mayShare && declaresCalledTool && scope is { IsConfined: true, UnlistedCheckout: null };
        if (widens)
        {
            RequestScope.Begin(RequestScope.Caller, scope with { IsConfined = false });
            add = new LessonsAdd(add.Text, Tools: add.Tools, Audience: caller.Directory.GetAudienceName(scope.Audience), Before: add.Before);
        }

        var lesson = await run.Api.CallAsync(add, cancellationToken);

        // The task type is part of a lesson's ID, so the shared lesson would otherwise leave a private duplicate.
        if (widens && earlier is { Audience: PeerDirectoryExtensions.PrivateName } && earlier.Id != lesson.Id)
        {
            await run.Api.CallAsync(new LessonsDelete(earlier.Id), cancellationToken);
        }

        run.OnLessonSaved(add.Text, lesson.Id);
        return lesson;
    }

    /// <summary>Formats the line that reports an unknown tool, if there is one.</summary>
    public IEnumerable<string> FormatUnknownTool(string subject, string? tool)
    {
        if (!string.IsNullOrWhiteSpace(tool) && Resolve(tool).Count == 0)
        {
            yield return $"{subject} was saved without the tool '{tool}', because no network tool has that name. Use a name or ID from find_tools.";
        }
    }

    /// <summary>Formats one line for all lessons without a tool, if a tool failed. It offers every called tool, because a lesson can be about any.</summary>
    public IEnumerable<string> FormatToolHint(IEnumerable<(string Subject, Lesson Lesson)> saved)
    {
        var subjects = saved.Where(item => item.Lesson.Tools.Count == 0 && !run.IsKeptPrivate(item.Lesson.Text)).Select(item => item.Subject).ToList();
        var calls = Calls.Where(IsNetworkCall).Reverse().OrderByDescending(call => call.HasFailed).DistinctBy(call => call.Id).Take(MaxSuggestedTools).ToList();
        if (subjects.Count > 0 && calls is [{ HasFailed: true }, ..])
        {
            var tools = string.Join(" or ", calls.Select(call => $"\"{GetReference(call.Id)}\""));
            yield return $"{string.Join(", ", subjects)} {(subjects.Count == 1 ? "declares" : "declare")} no tool. If a lesson is about a tool that you "
                + $"called, you can share it with the team: call remember with the same text in \"note\", \"shared\": true and \"tool\": {tools}.";
        }
    }

    private bool IsNetworkCall(CalledTool call) => !call.IsPrivate && caller.Tools.Find(call.Id, caller.Scope) is not { Definition.Audience.IsPrivate: true };

    private string GetReference(string toolId)
    {
        var name = new ToolId(toolId).GetName();
        return Resolve(name).SequenceEqual([toolId]) ? name : toolId;
    }

    // Strangers choose their tools' names, so a name selects a stranger's tool only if the agent called it.
    private List<string> Resolve(string? nameOrId)
    {
        if (string.IsNullOrWhiteSpace(nameOrId))
        {
            return [];
        }

        var called = RecentCalls.Select(call => call.Id).Distinct().Where(id => HasName(id, nameOrId)).ToList();
        if (called.Count > 0)
        {
            return called;
        }

        var trusted = caller.Tools.ListTrusted(caller.Scope).Select(known => known.Id.Value);
        return caller.Tools.Find(nameOrId, caller.Scope) is null ? [.. trusted.Where(id => HasName(id, nameOrId))] : [nameOrId];
    }

    // A model may omit the server's prefix, or use the name of a pinned tool, such as mcp__hyperspace__crm_search for crm.search.
    private static bool HasName(string toolId, string nameOrId)
    {
        var name = new ToolId(toolId).GetName();
        string[] forms = [toolId, name, name.Split('.')[^1], name.Replace('.', '_')];
        return forms.Contains(nameOrId.Split("hyperspace__")[^1], StringComparer.OrdinalIgnoreCase);
    }
}
