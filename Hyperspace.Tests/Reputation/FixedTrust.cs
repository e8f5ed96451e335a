using Hyperspace.Actors.Reputation;

namespace Hyperspace.Tests.Reputation;

/// <summary>A trust source with constant weights, all of which count as earned.</summary>
internal sealed class FixedTrust(Func<string, double> weightOf) : ITrust
{
    public long Version => 1;

    public double WeightOf(string peerId) => weightOf(peerId);

    public double EarnedBy(string peerId) => weightOf(peerId);

    public double WitnessWeightOf(string peerId) => weightOf(peerId);

    public double ReputationOf(string peerId) => ProviderScore.Unknown;
}
