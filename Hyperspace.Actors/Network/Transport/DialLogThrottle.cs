using System.Collections.Immutable;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Actors.Network.Transport;

/// <summary>Tracks failed dials by address to throttle logging. Repeated failures with the same reason are logged less and less often.</summary>
/// <param name="ByAddress">The latest failure reason for each address and the number of consecutive times it occurred.</param>
internal sealed record DialLogThrottle(ImmutableDictionary<Multiaddr, (string Reason, int Times)> ByAddress)
{
    /// <summary>The state with no failed dials.</summary>
    public static readonly DialLogThrottle None = new(ImmutableDictionary<Multiaddr, (string, int)>.Empty);

    /// <summary>Records a failed dial. <c>IsNews</c> is true if the failure should be logged.</summary>
    public (DialLogThrottle Next, bool IsNews) RecordFailure(Multiaddr address, string reason)
    {
        var times = ByAddress.TryGetValue(address, out var last) && last.Reason == reason ? last.Times + 1 : 1;
        return (new DialLogThrottle(ByAddress.SetItem(address, (reason, times))), times == 1 || (times >= 8 && int.IsPow2(times)));
    }

    /// <summary>Records a successful dial. <c>IsNews</c> is true if the previous dial failed.</summary>
    public (DialLogThrottle Next, bool IsNews) RecordSuccess(Multiaddr address) =>
        ByAddress.ContainsKey(address) ? (new DialLogThrottle(ByAddress.Remove(address)), true) : (this, false);
}
