using System.Collections.Immutable;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Records;

namespace Hyperspace.Actors.Learning.Delivery.Contexts;

/// <summary>The contexts of one task type. A context is the set of lessons and example runs that an agent is given before it attempts a task.</summary>
/// <param name="Open">The contexts that are waiting for their run, oldest first.</param>
/// <param name="Closed">The IDs of the contexts that a run has used, oldest first. They distinguish a reused ID from an unknown one.</param>
internal sealed record ContextState(ImmutableList<ContextHanded> Open, ImmutableList<string> Closed)
{
    /// <summary>The maximum number of open contexts, and of closed ones. The oldest are dropped first.</summary>
    public const int MaxContexts = 1_024;

    /// <summary>The state before the first context.</summary>
    public static ContextState Empty { get; } = new([], []);

    /// <summary>Returns a refusal if a context is unknown or a run has already used it, and null otherwise.</summary>
    public Refusal? ValidateContextId(string contextId)
    {
        if (Open.Exists(context => context.ContextId == contextId))
        {
            return null;
        }

        var cause = Closed.Contains(contextId) ? "This contextId was already used for another run." : "The contextId is not valid for this task type.";
        return new Refusal(ErrorCodes.InvalidParams, $"{cause} Call learning.context to get a new context, or record the run without contextId.");
    }

    /// <summary>
    /// Returns the context that a run names, or else those that its session received before the run. Later contexts are excluded, because a run can be
    /// delivered again after the session has received the contexts for its next run.
    /// </summary>
    public ImmutableList<ContextHanded> FindUsedBy(StoredTrajectory run, RunOrigin origin)
    {
        if (origin.ContextId is { } id)
        {
            return Open.FindAll(context => context.ContextId == id);
        }

        return Open.FindAll(context => context.SessionId == origin.SessionId?.Value && context.HandedMs <= run.Parse().RecordedMs);
    }

    /// <summary>Returns the outcomes of the examples that a run was shown. A repair had help, so it says nothing about them.</summary>
    public static IEnumerable<Outcome> GetOutcomes(StoredTrajectory run, IEnumerable<ContextHanded> contexts) =>
        from context in contexts
        from shown in context.Exemplars
        where !run.IsRepair
        select new Outcome(OutcomeKind.Exemplar, shown.Key, Outcome.ResultOf(run.IsSuccess), new Audience(shown.Value)) { Occasion = context.ContextId };

    /// <summary>Returns the state after a context was issued.</summary>
    public ContextState Apply(ContextHanded e)
    {
        var retained = Open.Count < MaxContexts ? Open : Open.RemoveAt(0);
        return this with { Open = retained.Add(e) };
    }

    /// <summary>Returns the state after a local run was recorded.</summary>
    public ContextState Apply(RunEnded e) =>
        new(Open.RemoveAll(context => e.ContextIds.Contains(context.ContextId)), [.. Closed.Concat(e.ContextIds).TakeLast(MaxContexts)]);

    /// <summary>Creates a snapshot of the complete state.</summary>
    public ContextSnapshot ToSnapshot() => new() { Open = { Open }, Closed = { Closed } };

    /// <summary>Restores the state from a snapshot.</summary>
    public static ContextState FromSnapshot(ContextSnapshot snapshot) => new([.. snapshot.Open], [.. snapshot.Closed]);
}
