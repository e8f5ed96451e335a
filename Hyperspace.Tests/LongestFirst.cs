using Xunit.Abstractions;

[assembly: TestCollectionOrderer("Hyperspace.Tests.LongestFirst", "Hyperspace.Tests")]

namespace Hyperspace.Tests;

/// <summary>Runs the collections that start other programs first. If one of them started last, it would run alone for minutes.</summary>
public sealed class LongestFirst : ITestCollectionOrderer
{
    private static readonly string[] Order = [Loop.PaidPairCollection.Name, "Hyperspace.Tests.Loop.", Host.HostileTests.Name, "Hyperspace.Tests.Host.", ""];

    public IEnumerable<ITestCollection> OrderTestCollections(IEnumerable<ITestCollection> testCollections) =>
        testCollections.OrderBy(collection => Array.FindIndex(Order, part => collection.DisplayName.Contains(part, StringComparison.Ordinal)));
}
