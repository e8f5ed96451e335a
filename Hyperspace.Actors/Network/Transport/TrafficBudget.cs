using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Actors.Network.Transport;

/// <summary>Reports whether this peer's own background traffic has reached the cap. Traffic that strangers cause does not count.</summary>
internal sealed class TrafficBudget(Libp2pSwitch network) : ITrafficBudget
{
    public bool IsExhausted => network.Traffic.Budget.State.IsOwnPaused;
}
