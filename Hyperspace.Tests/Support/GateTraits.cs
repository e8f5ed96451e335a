using Xunit.Abstractions;
using Xunit.Sdk;

namespace Hyperspace.Tests;

/// <summary>
/// Leaves a slow test, or the slow tests of a class, to <c>.ci/run AREA</c> and <c>.ci/run all</c>. A test that guards money, privacy or stored data may be
/// nightly only if it starts a third-party program.
/// </summary>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method)]
[TraitDiscoverer("Hyperspace.Tests.NightlyCategory", TraitAssembly.Name)]
public sealed class NightlyAttribute : Attribute, ITraitAttribute;

/// <summary>Marks the end-to-end case of a real partner, which the default gate runs even in a <see cref="NightlyAttribute"/> class.</summary>
[AttributeUsage(AttributeTargets.Method)]
[TraitDiscoverer("Hyperspace.Tests.PartnerCategory", TraitAssembly.Name)]
public sealed class PartnerAttribute(string name) : Attribute, ITraitAttribute
{
    /// <summary>The third-party software that the test runs.</summary>
    public string Name => name;
}

/// <summary>Gives xUnit the category of an attribute, by which Tests.props and <c>.ci/run</c> filter.</summary>
public abstract class TestCategory(string name) : ITraitDiscoverer
{
    public IEnumerable<KeyValuePair<string, string>> GetTraits(IAttributeInfo traitAttribute) => [new("Category", name)];
}

/// <summary>The category of slow tests. Skipping them is not enough, because xUnit starts the fixtures of skipped tests.</summary>
public sealed class ThoroughCategory() : TestCategory(nameof(Thorough));

public sealed class NightlyCategory() : TestCategory("Nightly");

public sealed class PartnerCategory() : TestCategory("Partner");
