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

/// <summary>The collection of tests that share one pair. A test that kills a peer or checks channel totals starts its own pair instead.</summary>
[CollectionDefinition(Name)]
public sealed class PaidPairCollection : ICollectionFixture<PaidPairFixture>
{
    public const string Name = "paid pair";
}
