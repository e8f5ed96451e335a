using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Benchmarks.Scale;

/// <summary>Trusts the synthetic providers of <see cref="ScaleLoad"/>, whose capabilities would otherwise exceed the quota for strangers.</summary>
internal sealed class TrustingDirectory(IPeerDirectory inner) : IPeerDirectory
{
    public event Action? Changed
    {
        add => inner.Changed += value;
        remove => inner.Changed -= value;
    }

    public long Version => inner.Version;

    public IReadOnlyList<CircleInfo> Circles => inner.Circles;

    public PeerRelation GetRelation(string peerId) =>
        peerId.StartsWith(ScaleLoad.ProviderPrefix, StringComparison.Ordinal) ? PeerRelation.Trusted : inner.GetRelation(peerId);

    public string? GetDisplayName(string peerId) => inner.GetDisplayName(peerId);

    public Audience DefaultAudience => inner.DefaultAudience;
}
