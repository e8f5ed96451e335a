using Xunit.Abstractions;

namespace Hyperspace.Tests;

/// <summary>
/// Starts the collections of several classes first, then the folders with the slowest classes. If one of them started last, it would run alone for minutes.
/// </summary>
public sealed class LongestFirst : ITestCollectionOrderer
{
    private static readonly string[] Order = [".Guides.", ".Tests.Loop.", ".Tests.Clusters.", ".Tests.CommandLine.", ".Simulation.", ""];

    public IEnumerable<ITestCollection> OrderTestCollections(IEnumerable<ITestCollection> testCollections) =>
        testCollections
            .OrderBy(collection => collection.CollectionDefinition is null)
            .ThenBy(collection => Array.FindIndex(Order, part => collection.DisplayName.Contains(part, StringComparison.Ordinal)));
}
