using System.Text.RegularExpressions;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Actors.Runtime.Models.Chat;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>The change that may let a failed reflection succeed.</summary>
internal enum Recovery
{
    /// <summary>The fault has nothing to do with the prompt.</summary>
    Wait,

    /// <summary>The answer needs more output tokens.</summary>
    HigherLimit,

    /// <summary>The prompt is too large, or one of its runs is at fault.</summary>
    SmallerPrompt,

    /// <summary>One of the runs may be at fault.</summary>
    OtherRuns,
}

/// <summary>The reason that a request brought no usable answer. Its runs stay unread.</summary>
/// <param name="Result">The fault, as a sentence.</param>
/// <param name="Remedy">The action that a person can take.</param>
/// <param name="Recovery">The change that the peer tries.</param>
internal sealed partial record ModelFault(string Result, string Remedy, Recovery Recovery = Recovery.Wait)
{
    private const string OtherModel = "If this recurs, enlarge the model's context, or name another model in 'reflection-model'.";
    private const int MinContextTokens = 1024;

    // Some providers stop a few tokens before the limit.
    private const double FullShare = 0.99;

    public static ModelFault Unreadable { get; } = new("The model's answer was not in the requested JSON format.", OtherModel, Recovery.SmallerPrompt);

    public static ModelFault CutOff { get; } = new("The model's answer was cut off.", OtherModel, Recovery.SmallerPrompt);

    public static ModelFault Abandoned { get; } = new("The request was never answered.", "Await flush() before the process or function ends.");

    public static ModelFault Unaffordable { get; } =
        new("The playbook has spent its share of the day's tokens.", "Wait until midnight UTC, or raise 'reflection-tokens'.");

    /// <summary>The provider's error, or null if the model answered.</summary>
    public ProviderFault? Error { get; private init; }

    /// <summary>Whether the provider refuses the request's size, which can include its output limit.</summary>
    public bool IsTooLarge => Error is not null && Recovery == Recovery.SmallerPrompt;

    /// <summary>Returns the fault that the end of a request shows, or null.</summary>
    public static ModelFault? Find(ReflectionCommands.End end, string prompt, int promptTokens, int maxAnswerTokens)
    {
        var output = end.InputTokens > 0 ? end.Tokens - end.InputTokens ?? 0 : 0;
        return end switch
        {
            { Answer: null } or { Error: not null } or { Status: >= 400 } => FromError(end, prompt),

            // Ollama's /v1 cuts a prompt silently, and reports the size of its context.
            { InputTokens: >= MinContextTokens and int read } when int.IsPow2(read) || read < 0.6 * promptTokens => new(
                "The model read only a part of the prompt.",
                OtherModel,
                Recovery.SmallerPrompt
            ),
            _ when !end.IsCutOff && (output < FullShare * maxAnswerTokens || output > maxAnswerTokens) => null,
            _ when OutputLimits.CanRaise(maxAnswerTokens, output) => new(CutOff.Result, "A higher output limit follows.", Recovery.HigherLimit),
            _ => CutOff,
        };
    }

    private static ModelFault FromError(ReflectionCommands.End end, string prompt)
    {
        // Adapters know only the text of their framework's exception.
        var text = end.Error ?? "";
        var status = end.Status ?? (StatusInText().Match(text) is { Success: true } found ? int.Parse(found.Groups[1].ValueSpan, provider: null) : 0);
        var error = ProviderFault.From(status, end.Code, text) with { RetryAfter = end.RetryAfter };
        var recovery = error switch
        {
            _ when error.Kind == FaultKind.Size || OutputLimits.IsRefused(error) => Recovery.SmallerPrompt,
            { Kind: FaultKind.Content } or { MayConcernPrompt: true } => Recovery.OtherRuns,
            _ => Recovery.Wait,
        };

        // The status outlives an erased run, so it must quote none.
        var quotes = new EchoFilter(EchoFilter.LongPassageLetters);
        quotes.Add(prompt);
        var reason = end.HasNoKey && !quotes.IsEchoedIn(error.Reason) ? $" Reason: {error.Reason.TrimEnd('.')}." : "";
        return new(error.Summary + reason, error.Remedy, recovery) { Error = error };
    }

    [GeneratedRegex(@"(?:status|code|HTTP)\W{1,3}([45][0-9]{2})\b", RegexOptions.IgnoreCase)]
    private static partial Regex StatusInText();
}
