using Hyperspace.Actors.Inference.Common;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Actors.Inference.Providers;

/// <summary>Estimates a request's usage before its provider has reported it.</summary>
/// <param name="Input">The estimated input tokens.</param>
/// <param name="OutputLimit">The request's limit on the output tokens of one answer, or null if it has none.</param>
/// <param name="Answers">The number of answers that the request asks for.</param>
public sealed record UsageEstimate(long Input, long? OutputLimit, long Answers = 1)
{
    /// <summary>Whether the provider finishes the request after its connection has closed.</summary>
    public bool IgnoresCancellation { get; init; }

    /// <summary>Whether the provider runs tools, whose results become further input.</summary>
    public bool HasHostedTools { get; init; }

    /// <summary>The output tokens that a limit must cover besides the input.</summary>
    internal long ExpectedOutput { get; init; }

    /// <summary>The usage that a limit must cover. It leaves out one answer, so that the last of a limit can be spent.</summary>
    internal TokenUsage Required => IgnoresCancellation ? Held : new(Input, CachedInput: 0, ExpectedOutput + (Math.Max(0, Answers - 1) * HeldPerAnswer));

    /// <summary>The usage that is held while the request runs.</summary>
    internal TokenUsage Held => new(Input + ToolInput, CachedInput: 0, Answers * HeldPerAnswer);

    private long ToolInput => HasHostedTools ? ProviderLimits.HostedToolTokens : 0;

    private long MaxPerAnswer => Math.Min(OutputLimit ?? long.MaxValue, ProviderLimits.MaxOutputTokens);

    private long HeldPerAnswer => OutputLimit is null && Answers == 1 && !IgnoresCancellation ? ProviderLimits.InitialOutputTokens : MaxPerAnswer;

    /// <summary>Returns the usage of an unfinished request: its input, and the output that was seen or that its duration allowed.</summary>
    internal TokenUsage After(TimeSpan duration, TokenUsage seen)
    {
        var possible = IgnoresCancellation ? MaxPerAnswer : (long)(duration.TotalSeconds * ProviderLimits.AssumedTokensPerSecond);
        return seen with
        {
            Input = (seen.Input > 0 ? seen.Input : Input) + Math.Min(ToolInput, ToolInput * possible / ProviderLimits.InitialOutputTokens),
            Output = Math.Max(seen.Output, Answers * Math.Min(possible, MaxPerAnswer)),
        };
    }
}
