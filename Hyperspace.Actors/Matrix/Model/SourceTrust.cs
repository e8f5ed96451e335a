using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Reputation;

namespace Hyperspace.Actors.Matrix.Model;

/// <summary>
/// Provides trust weights for the author keys of <see cref="OutcomeSource"/>. Public sums have the weight of their peer. Sums shared in a circle have full
/// weight unless their author is blocked.
/// </summary>
/// <param name="trust">The weights of public sums, or null to weight them equally.</param>
/// <param name="directory">The user's trust decisions.</param>
internal sealed class SourceTrust(ITrust? trust, IPeerDirectory directory) : ITrust
{
    /// <inheritdoc/>
    public long Version => (trust?.Version ?? 0) + directory.Version;

    /// <inheritdoc/>
    public double GetWeight(string peerId) => GetCircleWeight(peerId) ?? trust?.GetWeight(peerId) ?? 1;

    /// <inheritdoc/>
    public double GetEarnedWeight(string peerId) => GetCircleWeight(peerId) ?? trust?.GetEarnedWeight(peerId) ?? 1;

    /// <inheritdoc/>
    public double GetWitnessWeight(string peerId) => GetCircleWeight(peerId) ?? trust?.GetWitnessWeight(peerId) ?? 1;

    /// <inheritdoc/>
    public double GetReputation(string peerId) => trust?.GetReputation(peerId) ?? MinReputationFilter.Unknown;

    private double? GetCircleWeight(string source)
    {
        if (OutcomeSource.GetCircle(source) is not { } circle)
        {
            return null;
        }

        if (directory.IsTrusted(OutcomeSource.GetPeer(source), circle))
        {
            return 1;
        }

        return 0;
    }
}
