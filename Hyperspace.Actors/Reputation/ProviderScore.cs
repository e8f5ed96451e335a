namespace Hyperspace.Actors.Reputation;

/// <summary>Rules for a provider's reputation score, which ranges from 0 to 1.</summary>
internal static class ProviderScore
{
    /// <summary>The reputation of a peer that has no ratings and no calls.</summary>
    public const double Unknown = 0.5;

    /// <summary>
    /// Returns true if a peer meets a minimum reputation. Peers without negative evidence always pass. Otherwise a new peer would never be called and rated,
    /// and a single successful call could exclude it.
    /// </summary>
    public static bool MeetsMinimum(double reputation, double? minReputation, bool hasNegativeEvidence = true) =>
        minReputation is not { } minimum || !hasNegativeEvidence || reputation == Unknown || reputation >= minimum;
}
