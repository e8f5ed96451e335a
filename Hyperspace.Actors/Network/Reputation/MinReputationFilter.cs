namespace Hyperspace.Actors.Network.Reputation;

/// <summary>Rules for a provider's reputation score, which ranges from 0 to 1.</summary>
internal static class MinReputationFilter
{
    /// <summary>The reputation of a peer that has no ratings and no calls.</summary>
    public const double Unknown = 0.5;

    /// <summary>
    /// Returns true if a peer meets a minimum reputation. A peer with nothing negative on record always passes, because a new peer would otherwise never be
    /// called and could never earn ratings. Such a peer passes even if its score is still below the minimum, for example after just one successful call.
    /// </summary>
    public static bool MeetsMinimum(double reputation, double? minReputation, bool hasNegativeEvidence = true) =>
        minReputation is not { } minimum || !hasNegativeEvidence || reputation == Unknown || reputation >= minimum;
}
