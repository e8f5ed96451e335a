namespace Hyperspace.Actors.Inference.Checks;

/// <summary>The limits that bound the cost of spot checks.</summary>
internal static class CheckLimits
{
    /// <summary>The maximum number of prompts that a check sends to the seller, and to the reference. Each prompt buys one output token.</summary>
    public const int Probes = 8;

    /// <summary>The maximum number of sellers that one <c>models check</c> command checks.</summary>
    public const int MaxSellers = 8;

    /// <summary>The maximum duration of one seller's check, which includes loading the model.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromMinutes(2);

    /// <summary>The minimum time between two background checks, over all sellers.</summary>
    public static readonly TimeSpan MinInterval = TimeSpan.FromMinutes(10);
}
