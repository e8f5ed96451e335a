namespace Hyperspace.Actors.Runtime.Models.Chat;

/// <summary>The rule for the output limit of the peer's own model requests. A limit includes the model's reasoning.</summary>
public static class OutputLimits
{
    /// <summary>The highest limit, in tokens, to which an answer that was cut off is repeated.</summary>
    public const int MaxTokens = 32_000;

    /// <summary>The limit, in tokens, below which a refused limit is not halved.</summary>
    public const int MinTokens = 1_000;

    private const int Growth = 4;
    private const double UsedShare = 0.9;

    /// <summary>Returns the limit for the repetition of an answer that was cut off.</summary>
    public static int Raise(long limit) => (int)Math.Min(MaxTokens, Math.Max(limit, MinTokens) * Growth);

    /// <summary>Returns whether a higher limit can help an answer that was cut off. One that ended far below its limit has filled the context.</summary>
    public static bool CanRaise(long limit, long outputTokens) => limit < MaxTokens && (outputTokens <= 0 || outputTokens >= UsedShare * limit);

    /// <summary>
    /// Returns whether a provider wants <c>max_completion_tokens</c> instead of <c>max_tokens</c>, as OpenAI's reasoning models do. One that only refuses the
    /// value may ignore that name, and would then have no limit.
    /// </summary>
    public static bool NeedsOtherName(ProviderFault fault) =>
        IsRefused(fault) && (fault.Code == "unsupported_parameter" || fault.Names("max_completion_tokens"));

    /// <summary>Returns whether a provider refuses the output limit, under any of its names.</summary>
    public static bool IsRefused(ProviderFault fault) =>
        fault.Kind == FaultKind.Parameter && (fault.Names("max_tokens") || fault.Names("max_completion_tokens") || fault.Names("max_output_tokens"));
}
