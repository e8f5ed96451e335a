using Hyperspace.Actors.Network.Reputation;

namespace Hyperspace.Tests.Reputation;

/// <summary>A trust source with constant weights, all of which count as earned.</summary>
internal sealed class FixedTrust(Func<string, double> weightOf) : ITrust
{
    public long Version => 1;

    public double GetWeight(string peerId) => weightOf(peerId);

    public double GetEarnedWeight(string peerId) => weightOf(peerId);

    public double GetWitnessWeight(string peerId) => weightOf(peerId);

    public double GetReputation(string peerId) => MinReputationFilter.Unknown;
}
