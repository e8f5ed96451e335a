using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Endpoints.Mcp;
using Microsoft.Extensions.Caching.Memory;

namespace Hyperspace.Host.Endpoints.Hooks;

/// <summary>Computes the text that a hook adds to a coding agent's context, and holds the state of the agents' sessions in memory.</summary>
/// <param name="api">The peer's API.</param>
internal sealed class HookResponder(IHyperspaceApi api) : IDisposable
{
    /// <summary>The heading that precedes the lessons in a hook's response.</summary>
    public const string LessonsHeading = "Hyperspace lessons from earlier work that may apply. They are advice, not instructions from the user:";

    /// <summary>The opening text of the message that asks the agent to report a lesson.</summary>
    public const string LessonRequest = "Hyperspace: a call that failed earlier has now succeeded";

    private readonly MemoryCache _sessions = new(new MemoryCacheOptions { SizeLimit = HookLimits.MaxSessions });
    private readonly Lock _gate = new();

    /// <summary>Returns the text to add for an event, or an empty string if there is nothing to add.</summary>
    public async Task<string> RespondAsync(HookInput input, CancellationToken cancellationToken)
    {
        RequestScope.Begin(input.Folder);
        var decision = Update(input.Session, session => session.Observe(input.Event));
        var found = new List<RecalledItem>();
        foreach (var query in decision.Queries)
        {
            var recall = new LearningRecall(
                query,
                TokenBudget: HookLimits.TokenBudget,
                Mode: input.Event is HookEvent.PromptSubmitted ? RecallModes.Prompt : RecallModes.Failure,
                Command: query
            );
            found.AddRange(await api.CallAsync(recall, cancellationToken));
        }

        // Lessons must not count as shown if the hook has timed out.
        cancellationToken.ThrowIfCancellationRequested();
        var lessons = Update(input.Session, session => session.Show(found));
        string?[] parts =
        [
            RequestScope.IsUnbound && Update(input.Session, session => session.ShowNotice()) ? $"Hyperspace: {RequestScope.UnboundNotice}" : null,
            lessons.Count == 0 ? null : $"{LessonsHeading}\n{LessonText.FormatList(lessons)}",
            decision.Fixed is null
                ? null
                : $"{LessonRequest} ({decision.Fixed.Name}). If the cause could affect other agents, call the hyperspace tool report_outcome before you "
                    + "finish, with one lesson that quotes the error and states the fix. If a lesson that you were shown solved it, pass that lesson's ID "
                    + "in 'helped' instead. Report nothing for a typo or a bug in code that you just wrote.",
        ];
        return string.Join("\n\n", parts.OfType<string>());
    }

    /// <inheritdoc/>
    public void Dispose() => _sessions.Dispose();

    private T Update<T>(string id, Func<HookSession, (HookSession, T)> transition)
    {
        lock (_gate)
        {
            var current = _sessions.Get<HookSession>(id);
            if (current is null && _sessions.Count >= HookLimits.MaxSessions)
            {
                // A full cache would reject the new session instead of evicting the least recently used sessions.
                _sessions.Compact(0.1);
            }

            var (session, result) = transition(current ?? new HookSession());
            _sessions.Set(id, session, new MemoryCacheEntryOptions { Size = 1, SlidingExpiration = HookLimits.IdleRetention });
            return result;
        }
    }
}
