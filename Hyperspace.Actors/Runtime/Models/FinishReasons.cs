namespace Hyperspace.Actors.Runtime.Models;

/// <summary>The way in which a model's answer ended.</summary>
internal enum Finish
{
    Complete,
    OutputLimit,
    ContextFull,
    Filtered,
    Interrupted,
}

/// <summary>Classifies finish reasons by their parts, because each provider invents its own.</summary>
internal static class FinishReasons
{
    private static readonly (Finish Finish, string[] Parts)[] Words =
    [
        (Finish.ContextFull, ["context", "model_length"]),
        (Finish.OutputLimit, ["length", "max_"]),
        (Finish.Filtered, ["filter", "refusal", "sensitive", "safety", "prohibited", "recitation"]),
        (Finish.Interrupted, ["error", "abort", "insufficient", "cancel", "timeout"]),
    ];

    /// <summary>Returns how an answer ended. One with an unknown reason is complete.</summary>
    public static Finish Classify(string? reason) =>
        Array.Find(Words, kind => kind.Parts.Any(part => reason?.Contains(part, StringComparison.OrdinalIgnoreCase) == true)).Finish;
}
