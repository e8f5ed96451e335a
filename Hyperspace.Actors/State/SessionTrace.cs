using System.Collections.Immutable;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.State;

/// <summary>A session's newest steps, and the totals of all its steps. A full trace drops its oldest text and its oldest steps.</summary>
internal sealed record SessionTrace
{
    /// <summary>The newest steps, in order.</summary>
    public ImmutableList<TraceStep> Steps { get; private init; } = [];

    /// <summary>The steps that have left <see cref="Steps"/>, but whose result or refund is outstanding, by index.</summary>
    public ImmutableSortedDictionary<int, TraceStep> Unsettled { get; init; } = ImmutableSortedDictionary<int, TraceStep>.Empty;

    /// <inheritdoc cref="SessionView.Totals"/>
    public ImmutableDictionary<(string Kind, string Name), Amount> Totals { get; init; } = ImmutableDictionary<(string, string), Amount>.Empty;

    /// <inheritdoc cref="SessionView.HasPrivateSteps"/>
    public bool HasPrivateSteps { get; init; }

    /// <summary>The number of dropped steps, which is also the index of the first of <see cref="Steps"/>.</summary>
    public int Dropped { get; init; }

    /// <summary>The number of steps, including the dropped ones.</summary>
    public int Count => Dropped + Steps.Count;

    /// <summary>The total size of the inputs and outputs in <see cref="Steps"/>, in bytes.</summary>
    public int TextBytes { get; private init; }

    // No step before this index has text to drop.
    private int TextStart { get; init; }

    /// <summary>Returns one of <see cref="Steps"/> or <see cref="Unsettled"/> by its <see cref="TraceStep.Index"/>.</summary>
    public TraceStep this[int index] => index < Dropped ? Unsettled[index] : Steps[index - Dropped];

    /// <summary>Returns the steps that <see cref="SessionCommands.Get.From"/> selects.</summary>
    public ImmutableList<TraceStep> From(int from)
    {
        var skipped = Math.Clamp(from < 0 ? Steps.Count + from : from - Dropped, 0, Steps.Count);
        return skipped == 0 ? Steps : Steps.GetRange(skipped, Steps.Count - skipped);
    }

    public StepTotal[] ListTotals() => [.. Totals.Select(total => new StepTotal(total.Key.Kind, total.Key.Name, total.Value))];

    /// <summary>Appends a step. If the trace is full, its oldest step moves to <see cref="Unsettled"/>.</summary>
    public SessionTrace Add(TraceStep step)
    {
        var next = this with
        {
            Steps = Steps.Add(step with { Index = Count }),
            TextBytes = TextBytes + TraceText.GetTextBytes(step),
            Totals = AddCost(Totals, (step.Kind, step.Name), step.Cost),
            HasPrivateSteps = HasPrivateSteps || step.Kind == StepKinds.Private,
        };
        return (next.Steps.Count > SessionLimits.MaxSteps ? next.DropOldestStep() : next).DropOldText();
    }

    /// <summary>Corrects a step.</summary>
    public SessionTrace Replace(int index, TraceStep step)
    {
        var old = this[index];
        var key = GetTotalKey(Totals, (old.Kind, old.Name));
        var others = old.Cost.IsZero ? Totals : Totals.SetItem(key, Totals[key] - old.Cost);
        var next = this with { Totals = AddCost(others, (step.Kind, step.Name), step.Cost), TextStart = Math.Min(TextStart, index) };
        step = step with { Index = index };
        return index < Dropped ? next with { Unsettled = Unsettled.SetItem(index, TraceText.DropText(step)) } : next.SetStep(step).DropOldText();
    }

    /// <summary>Replaces steps with copies that have less text and the same cost.</summary>
    public SessionTrace ReplaceText(IEnumerable<TraceStep> steps) =>
        steps.Aggregate(this, (trace, step) =>
            step.Index < Dropped ? trace with { Unsettled = trace.Unsettled.SetItem(step.Index, step) } : trace.SetStep(step)
        );

    /// <summary>Replaces the total of a settled task with the totals of its own trace, which name the payees.</summary>
    public SessionTrace Itemize(string task, SessionTrace items)
    {
        if (!Totals.ContainsKey((StepKinds.Task, task)))
        {
            return this;
        }

        // A full table stays full, because Replace expects a step's cost under the key that Add chose.
        var totals =
            Totals.Count < SessionLimits.MaxTotals
                ? Totals.Remove((StepKinds.Task, task))
                : Totals.SetItem((StepKinds.Task, task), Amount.Zero(Totals[(StepKinds.Task, task)].Currency));
        return this with { Totals = items.Totals.Aggregate(totals, (sum, item) => AddCost(sum, item.Key, item.Value)) };
    }

    /// <summary>Deletes the inputs and outputs of the steps before an index.</summary>
    public SessionTrace ExpireTextBefore(int index)
    {
        var steps = Steps.ConvertAll(step => step.Index < index ? step with { Input = Expire(step.Input), Output = Expire(step.Output) } : step);
        return this with { Steps = steps, TextBytes = steps.Sum(TraceText.GetTextBytes) };

        static string? Expire(string? text) => text is null ? null : TraceContent.Expired;
    }

    private static (string, string) GetTotalKey(ImmutableDictionary<(string, string), Amount> totals, (string Kind, string Name) step) =>
        totals.Count < SessionLimits.MaxTotals || totals.ContainsKey(step) ? step : (step.Kind, "");

    private static ImmutableDictionary<(string, string), Amount> AddCost(
        ImmutableDictionary<(string, string), Amount> totals,
        (string, string) step,
        Amount cost
    )
    {
        var key = GetTotalKey(totals, step);
        return cost.IsZero ? totals : totals.SetItem(key, totals.GetValueOrDefault(key, Amount.Zero(cost.Currency)) + cost);
    }

    private SessionTrace DropOldestStep() =>
        this with
        {
            Steps = Steps.RemoveAt(0),
            Dropped = Dropped + 1,
            TextBytes = TextBytes - TraceText.GetTextBytes(Steps[0]),
            Unsettled = Unsettled.Add(Dropped, TraceText.DropText(Steps[0])),
        };

    private SessionTrace DropOldText()
    {
        var trace = this;
        for (var index = Math.Max(TextStart, Dropped); trace.TextBytes > SessionLimits.MaxTraceTextBytes && index < Count - 1; index++)
        {
            trace = trace.SetStep(TraceText.DropText(this[index])) with { TextStart = index + 1 };
        }

        return trace;
    }

    private SessionTrace SetStep(TraceStep step) =>
        this with
        {
            Steps = Steps.SetItem(step.Index - Dropped, step),
            TextBytes = TextBytes - TraceText.GetTextBytes(this[step.Index]) + TraceText.GetTextBytes(step),
        };
}
