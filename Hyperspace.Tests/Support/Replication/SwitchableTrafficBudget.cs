using Hyperspace.Actors.Runtime.Common;

namespace Hyperspace.Tests.Replication;

/// <summary>A traffic budget that a test can exhaust.</summary>
internal sealed class SwitchableTrafficBudget : ITrafficBudget
{
    public bool IsExhausted { get; set; }
}
