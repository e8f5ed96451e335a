using Xunit.Abstractions;
using Xunit.Sdk;

namespace Hyperspace.Tests;

/// <summary>Puts slow tests in the category that Tests.props filters out. Skipping is not enough, because xUnit starts the fixtures of skipped tests.</summary>
public sealed class ThoroughCategory : ITraitDiscoverer
{
    public IEnumerable<KeyValuePair<string, string>> GetTraits(IAttributeInfo traitAttribute) => [new("Category", nameof(Thorough))];
}
