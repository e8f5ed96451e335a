using System.Collections.Immutable;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Lessons.Triggers;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Delivery;

/// <summary>The triggers that have fired in one context, and what the agent did after each.</summary>
internal sealed record TriggerWatch
{
    // The list holds all triggers that one action can fire, so that its repetition always passes.
    private const int MaxFirings = 2 * DeliveryLimits.MaxTriggeredLessons * TriggerRules.MaxTriggers;

    private ImmutableList<Firing> Firings { get; init; } = [];

    /// <summary>Returns whether an action fires one of a lesson's triggers for the first time.</summary>
    public bool IsNew(LessonInfo lesson, AgentAction action) => FindNew(lesson, action).Any();

    /// <summary>Returns the state after an action has fired the triggers of lessons.</summary>
    public TriggerWatch Fire(IEnumerable<LessonInfo> lessons, AgentAction action)
    {
        var fired = lessons.SelectMany(lesson => FindNew(lesson, action));
        return new TriggerWatch { Firings = [.. Firings.Concat(fired).TakeLast(MaxFirings)] };
    }

    /// <summary>Judges the earlier stops by the agent's next action. A stop that was first obeyed can still be overridden later.</summary>
    /// <param name="action">The action, or null if the user has submitted a prompt instead.</param>
    /// <param name="isLookUp">Whether the action only reads, and so is no substitute for a stopped action.</param>
    public TriggerWatch Observe(AgentAction? action, bool isLookUp) =>
        Judge(firing =>
        {
            if (firing.Result == OutcomeResult.Repeated || (action is not null && firing.Trigger.Matches(action)))
            {
                return OutcomeResult.Repeated;
            }

            return isLookUp ? firing.Result : OutcomeResult.Changed;
        });

    /// <summary>Judges the latest stop as overridden, because its action has run anyway.</summary>
    public TriggerWatch Override() => Judge(firing => firing.Result ?? OutcomeResult.Repeated);

    /// <summary>Returns the judgments that an earlier state does not have.</summary>
    public IEnumerable<(string LessonId, OutcomeResult Result)> GetResultsSince(TriggerWatch earlier)
    {
        var judged = Firings.Except(earlier.Firings).Where(firing => firing.Result is not null);
        return judged.Select(firing => (firing.LessonId, firing.Result.GetValueOrDefault())).Distinct();
    }

    private TriggerWatch Judge(Func<Firing, OutcomeResult?> judge) => new() { Firings = Firings.ConvertAll(firing => firing with { Result = judge(firing) }) };

    private IEnumerable<Firing> FindNew(LessonInfo lesson, AgentAction action) =>
        from trigger in lesson.Before
        where !Firings.Exists(firing => firing.LessonId == lesson.Id && firing.Trigger == trigger) && trigger.Matches(action)
        select new Firing(lesson.Id, trigger);

    private sealed record Firing(string LessonId, LessonTrigger Trigger, OutcomeResult? Result = null);
}
