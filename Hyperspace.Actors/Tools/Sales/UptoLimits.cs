namespace Hyperspace.Actors.Tools.Sales;

/// <summary>The limits on a streaming tool that is paid with x402 <c>upto</c>. Output that reaches a limit is truncated.</summary>
internal static class UptoLimits
{
    /// <summary>The maximum number of tokens per call. The client authorizes their cost.</summary>
    public const int MaxTokens = 4096;

    /// <summary>The maximum cost of a call in micro-units, unless one token costs more. x402 clients refuse a higher amount by default.</summary>
    public const ulong MaxCostMicro = 1_000_000;

    /// <summary>The maximum time for which tokens are collected. It is shorter than the timeout of an HTTP request.</summary>
    public static readonly TimeSpan MaxDuration = TimeSpan.FromSeconds(90);
}
