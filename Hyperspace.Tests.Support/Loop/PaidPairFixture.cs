namespace Hyperspace.Tests.Loop;

/// <summary>
/// Shares one pair between many tests, because starting two processes takes longer than most tests. A process that survives a test is reused by the next test.
/// </summary>
public sealed class PaidPairFixture : IAsyncLifetime
{
    internal PaidPair Value { get; private set; } = null!;

    /// <summary>Returns the pair after ensuring that both peers are running.</summary>
    internal async Task<PaidPair> ReadyAsync()
    {
        await Value.ReviveAsync();
        return Value;
    }

    public async Task InitializeAsync() => Value = await PaidPair.StartAsync();

    public async Task DisposeAsync() => await Value.DisposeAsync();
}
