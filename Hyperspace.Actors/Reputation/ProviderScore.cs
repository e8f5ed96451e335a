namespace Hyperspace.Actors.Reputation;

/// <summary>Rules for a provider's reputation score, which ranges from 0 to 1.</summary>
internal static class ProviderScore
{
    /// <summary>The reputation of a peer that has no ratings and no calls.</summary>
    public const double Unknown = 0.5;

    /// <summary>
    /// Returns true if a peer meets a minimum reputation. A peer with no negative evidence always passes. Without this rule, a new peer would never be called
    /// and so could never earn ratings. Even a peer with one successful call could still be below the minimum.
    /// </summary>
    public static bool MeetsMinimum(double reputation, double? minReputation, bool hasNegativeEvidence = true) =>
        minReputation is not { } minimum || !hasNegativeEvidence || reputation == Unknown || reputation >= minimum;
}
