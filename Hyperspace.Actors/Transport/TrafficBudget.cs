using Hyperspace.Actors.Common;

namespace Hyperspace.Actors.Transport;

/// <summary>The budget for background traffic.</summary>
internal sealed class TrafficBudget : ITrafficBudget
{
    public bool IsExhausted => false;
}
