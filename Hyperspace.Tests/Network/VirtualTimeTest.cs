// Virtual time advances only while the whole process is idle.
[assembly: CollectionBehavior(DisableTestParallelization = true)]

namespace Hyperspace.Tests.Network;

/// <summary>The base class for tests that each need a network on virtual time.</summary>
public abstract class VirtualTimeTest : IAsyncLifetime
{
    private protected TestNetwork Network { get; private set; } = null!;

    public virtual async Task InitializeAsync() => Network = await TestNetwork.OnVirtualTimeAsync();

    public virtual async Task DisposeAsync() => await Network.DisposeAsync();
}
