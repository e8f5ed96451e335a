namespace Hyperspace.Actors.Network.Reputation;

/// <summary>Reduces the weight of recorded calls and ratings exponentially with their age.</summary>
internal static class EvidenceDecay
{
    /// <summary>The age at which a recorded call or a rating counts half as much as a new one.</summary>
    public static readonly TimeSpan HalfLife = TimeSpan.FromDays(30);

    /// <summary>Returns the fraction of its original weight, from 0 to 1, that evidence of the given age still has.</summary>
    public static double GetFactor(TimeSpan age) => Math.Pow(0.5, Math.Max(0, age / HalfLife));
}
