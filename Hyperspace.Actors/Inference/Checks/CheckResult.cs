namespace Hyperspace.Actors.Inference.Checks;

/// <summary>The verdict of a spot check.</summary>
public enum CheckVerdict
{
    /// <summary>The check proves nothing, and does not count as a pass or a failure.</summary>
    Inconclusive,

    /// <summary>The seller's model matches the reference.</summary>
    Passed,

    /// <summary>The seller's model differs from the reference.</summary>
    Failed,
}

/// <summary>The result of checking one seller's model.</summary>
/// <param name="Seller">The seller's peer ID.</param>
/// <param name="Reference">The peer ID of the trusted seller, or null if there is none.</param>
/// <param name="Verdict">The verdict.</param>
/// <param name="Reason">A sentence that explains the verdict.</param>
public sealed record CheckResult(string Seller, string? Reference, CheckVerdict Verdict, string Reason)
{
    /// <summary>The median gap between the logprobs, or null if too few prompts were compared.</summary>
    public double? Gap { get; init; }

    /// <summary>The amount paid to both sellers for completed probes, in micro-USDC.</summary>
    public ulong CostMicro { get; init; }
}
