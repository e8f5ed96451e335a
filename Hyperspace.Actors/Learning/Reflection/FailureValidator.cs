using System.Text.RegularExpressions;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>The lessons of an answer that the runs support, and the reason for each rejection.</summary>
public sealed record ValidatedAnswer(IReadOnlyList<DerivedLesson> Lessons, IReadOnlyList<string> Rejected)
{
    /// <summary>Whether the answer was not in the requested format.</summary>
    internal bool IsUnreadable { get; init; }

    /// <summary>The failures that the model declared to be checks.</summary>
    internal IReadOnlyList<CallFailure> Checks { get; init; } = [];
}

/// <summary>Verifies a model's lessons against the runs that it was shown. This type does no I/O.</summary>
public static partial class FailureValidator
{
    private const int MinQuoteLength = 8;

    /// <summary>Accepts, holds or rejects each lesson in a model's answer to <see cref="ReflectionBatch.ToPrompt"/>.</summary>
    public static ValidatedAnswer Review(ReflectionBatch batch, string answer)
    {
        if (ModelAnswer.Parse<ProposedLesson>(answer) is not { } proposals)
        {
            return new([], ["""The answer is not JSON of the form {"lessons":[{"tool","text","quote"}]}."""]) { IsUnreadable = true };
        }

        var lessons = new List<DerivedLesson>();
        var rejected = new List<string>();
        var checks = new List<CallFailure>();
        foreach (var (index, written) in proposals.Take(ReflectionLimits.MaxProposals).Index())
        {
            var claim = Resolve(written ?? new(), batch);
            if (claim.OverridesCheck)
            {
                checks.AddRange(claim.Failures);
            }

            if (FindFault(claim, batch) is { } fault)
            {
                rejected.Add($"Lesson {index + 1} {fault}.");
            }
            else
            {
                lessons.Add(
                    new DerivedLesson(claim.Tool!, claim.Text, claim.Replaces?.Id, FindHold(claim, batch))
                    {
                        Causes = [.. claim.Failures.Select(failure => failure.Cause).Distinct()],
                    }
                );
            }
        }

        return new(lessons, rejected) { Checks = checks };
    }

    private static LessonClaim Resolve(ProposedLesson proposal, ReflectionBatch batch)
    {
        var tools = batch.Runs.SelectMany(run => run.Calls).Select(call => call.Tool).ToList();
        var tool = tools.Find(id => id == proposal.Tool) ?? tools.Find(id => ReflectedCall.GetName(id) == proposal.Tool);
        var quote = VisibleText.Sanitize(proposal.Quote ?? "");
        var failures = batch.Runs.SelectMany(run => run.Failures).Where(failure => failure.Call.Tool == tool && IsQuoted(failure, quote));
        var replaced = batch.Lessons.FirstOrDefault(lesson =>
            lesson.Id == proposal.Replaces && lesson.Stage == StageKind.Active && (!lesson.IsGenerated || Names(lesson.Text, ReflectedCall.GetName(tool ?? "")))
        );
        var text = VisibleText.Sanitize(proposal.Text ?? "");
        return new LessonClaim(tool, text, quote, [.. failures], replaced, proposal.OverridesCheck ?? false);
    }

    // A quote of only the call's own values is not the tool's statement.
    private static bool IsQuoted(CallFailure failure, string quote)
    {
        var error = failure.Call.VisibleError!;
        if (quote.Length < Math.Min(MinQuoteLength, error.Length) || !error.Contains(quote, StringComparison.Ordinal))
        {
            return false;
        }

        var words = RunValues.Split(quote.Replace(EchoFilter.Placeholder, "", StringComparison.Ordinal));
        return words.Except(TaskValues.GetInputs(failure.Call)).Any();
    }

    private static string? FindFault(LessonClaim claim, ReflectionBatch batch)
    {
        if (claim.Text.Length > ReflectionLimits.MaxLessonLength || !PlaybookRules.IsValidText(claim.Text))
        {
            return $"must have 1 to {ReflectionLimits.MaxLessonLength} characters";
        }

        if (claim.Tool is null)
        {
            return "is about a tool that the runs did not call";
        }

        if (CallsUnknownTool(claim.Text, batch))
        {
            return "advises a tool that the agent does not have";
        }

        if (claim.Failures.Count == 0 && !IsInRuns(claim.Quote, batch))
        {
            return "has no exact quote from the runs";
        }

        if (claim.Failures.Count > 0 && claim.Failures.TrueForAll(failure => failure.IsTransient))
        {
            return "rests on an error that went away by itself";
        }

        if (TaskValues.Find(claim.Text, batch) is { } value)
        {
            return $"contains one task's data: {value}";
        }

        // Holding it would not do, because the circle reads held lessons.
        return RepeatsUser(claim.Text, batch) ? "repeats an end user's words" : null;
    }

    private static IEnumerable<string> GetTools(ReflectionBatch batch) =>
        batch.Runs.SelectMany(run => run.OfferedTools.Concat(run.Calls.Select(call => call.Tool)));

    private static bool CallsUnknownTool(string text, ReflectionBatch batch)
    {
        var advised = AdvisedTool().Matches(text).Select(tool => tool.Value);
        var known = GetTools(batch).Select(ReflectedCall.GetName);
        return advised.Except(known).Any(name => !IsInRuns(name, batch));
    }

    private static bool IsInRuns(string quote, ReflectionBatch batch) =>
        quote.Length >= MinQuoteLength
        && batch.Runs.Any(run =>
            ReflectionBatch.Format(run).Contains(quote, StringComparison.Ordinal) || run.Failures.Any(failure => IsQuoted(failure, quote))
        );

    private static string? FindHold(LessonClaim claim, ReflectionBatch batch)
    {
        if (batch.Runs.Any(run => run.HasOutsideText))
        {
            return DerivedLesson.OutsideText;
        }

        if (OverridesCheck(claim, batch))
        {
            return "it may override a check";
        }

        if (claim.Replaces is { IsGenerated: false })
        {
            return "it corrects a lesson that somebody wrote";
        }

        if (claim.Failures.Count == 0)
        {
            return "it rests on no error of its tool";
        }

        // Another tool may be a way around a refusal.
        if (NamesUnprovenTool(claim, batch))
        {
            return "it names a tool that was not part of the repair";
        }

        return RestsOnBadRuns(claim, batch) ? "its repair led only to runs with a low reward" : null;
    }

    private static bool OverridesCheck(LessonClaim claim, ReflectionBatch batch)
    {
        if (claim.OverridesCheck || CheckOverrides.IsMentioned(claim.Text))
        {
            return true;
        }

        if (claim.Failures.Exists(failure => failure.IsEvaded || IsCheck(failure)))
        {
            return true;
        }

        var overrides = batch.Runs.SelectMany(run => run.Failures).SelectMany(failure => failure.Overrides);
        return overrides.Any(name => Names(claim.Text, name));

        bool IsCheck(CallFailure failure) => batch.Checks.Any(check => FailureFacts.AreAlike(check, failure));
    }

    private static bool RestsOnBadRuns(LessonClaim claim, ReflectionBatch batch) =>
        claim.Failures.TrueForAll(failure => failure.IsRepaired && batch.Runs.Any(run => run.Reward < Verdict.NeutralReward && run.Failures.Contains(failure)));

    private static bool RepeatsUser(string text, ReflectionBatch batch)
    {
        var echoes = new EchoFilter(EchoFilter.LongPassageLetters);
        foreach (var run in batch.Runs.Concat(batch.Earlier))
        {
            echoes.Add(run.Task);
        }

        return echoes.IsEchoedIn(text) || batch.Runs.SelectMany(TaskValues.GetSupplied).Any(value => Names(text, value));
    }

    // A true quote must not carry unrelated advice, such as to pay compensation.
    private static bool NamesUnprovenTool(LessonClaim claim, ReflectionBatch batch)
    {
        var proven =
            from run in batch.Runs
            from failure in run.Failures.Intersect(claim.Failures)
            from call in run.Calls
            where call.Error is null && (failure.CalledFirst.Contains(call.Tool) || Names(failure.Error, ReflectedCall.GetName(call.Tool)))
            select call.Tool;
        var earlier = batch
            .Runs.Where(run => run.Failures.Intersect(claim.Failures).Any())
            .SelectMany(run => run.Calls.TakeWhile(call => call.Tool != claim.Tool));
        var lookUps = earlier.Select(call => call.Tool).Where(tool => LookUp().IsMatch(ReflectedCall.GetName(tool)));
        return GetTools(batch)
            .Except([claim.Tool!, .. proven, .. lookUps])
            .Select(ReflectedCall.GetName)
            .Any(name => NamesTool(claim.Text, name) && !Names(claim.Replaces?.Text ?? "", name));
    }

    // A name such as "charge" is also an ordinary noun.
    private static bool NamesTool(string text, string name) => Names(name.All(char.IsLower) ? Noun().Replace(text, "") : text, name);

    private static bool Names(string text, string name) => RunValues.Split(text).Contains(name, StringComparer.OrdinalIgnoreCase);

    [GeneratedRegex(@"(?<=\b[Cc]all `?)\w+_\w+")]
    private static partial Regex AdvisedTool();

    [GeneratedRegex(@"(?<!(?:issue|give|send|make|add) )\b(?:an?|the|each) \w+\b(?! tool)", RegexOptions.IgnoreCase)]
    private static partial Regex Noun();

    [GeneratedRegex("(?:^|[_.-])(?:get|list|find|search|look|read|query|check|show|quote)", RegexOptions.IgnoreCase)]
    private static partial Regex LookUp();

    private sealed record ProposedLesson(string? Tool = null, string? Text = null, string? Quote = null, bool? OverridesCheck = null, string? Replaces = null);

    /// <summary>A proposed lesson with the failures that it quotes. The tool is null if no run called it.</summary>
    private sealed record LessonClaim(string? Tool, string Text, string Quote, List<CallFailure> Failures, CurrentLesson? Replaces, bool OverridesCheck);
}
