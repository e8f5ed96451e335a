namespace Hyperspace.Tests.Loop;

/// <summary>The collection of tests that share one pair. A test that kills a peer or checks channel totals starts its own pair instead.</summary>
[CollectionDefinition(Name)]
public sealed class PaidPairCollection : ICollectionFixture<PaidPairFixture>
{
    public const string Name = "paid pair";
}
