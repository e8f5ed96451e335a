namespace Hyperspace.Tests.Network;

/// <summary>The base class for tests whose peers wait for a socket or another program. Each test gets its own network.</summary>
/// <param name="usesTcp">See <see cref="TestNetwork.UsesTcp"/>.</param>
public abstract class RealTimeTest(bool usesTcp = false) : IAsyncLifetime
{
    private protected TestNetwork Network { get; } = TestNetwork.OnRealTime(usesTcp);

    public virtual Task InitializeAsync() => Task.CompletedTask;

    public virtual async Task DisposeAsync() => await Network.DisposeAsync();
}
