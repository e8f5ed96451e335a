using FsCheck.Xunit;
using Xunit.Sdk;

namespace Hyperspace.Tests;

/// <summary>
/// Controls slow tests, which run only with <c>HYPERSPACE_TESTS=all</c>, as in <c>.ci/run</c>. Otherwise, tests marked with <see cref="ThoroughFactAttribute"/>
/// or <see cref="ThoroughTheoryAttribute"/> are left out, and some other tests run fewer cases.
/// </summary>
internal static class Thorough
{
    /// <summary>The name of the environment variable that enables slow tests.</summary>
    public const string Variable = "HYPERSPACE_TESTS";

    /// <summary>Whether slow tests are enabled.</summary>
    public static bool IsEnabled { get; } = Environment.GetEnvironmentVariable(Variable) == "all";

    /// <summary>The skip reason for slow tests, or null if they are enabled.</summary>
    public static string? Skip => IsEnabled ? null : $"Slow test. Set {Variable}=all to run it.";

    /// <summary>Chooses a test's cases, or their number, depending on whether slow tests are enabled.</summary>
    public static T Of<T>(T all, T otherwise) => IsEnabled ? all : otherwise;
}

/// <summary>Leaves a class out of a plain <c>dotnet test</c>. It runs with <c>HYPERSPACE_TESTS=all</c>, or when <c>--filter</c> selects it.</summary>
[AttributeUsage(AttributeTargets.Class)]
[TraitDiscoverer("Hyperspace.Tests.ThoroughCategory", TraitAssembly.Name)]
public sealed class ThoroughClassAttribute : Attribute, ITraitAttribute;

/// <summary>A skippable fact that runs only with <c>HYPERSPACE_TESTS=all</c>.</summary>
[TraitDiscoverer("Hyperspace.Tests.ThoroughCategory", TraitAssembly.Name)]
public sealed class ThoroughFactAttribute : SkippableFactAttribute, ITraitAttribute
{
    public ThoroughFactAttribute() => Skip = Thorough.Skip;
}

/// <summary>A skippable theory that runs only with <c>HYPERSPACE_TESTS=all</c>.</summary>
[TraitDiscoverer("Hyperspace.Tests.ThoroughCategory", TraitAssembly.Name)]
public sealed class ThoroughTheoryAttribute : SkippableTheoryAttribute, ITraitAttribute
{
    public ThoroughTheoryAttribute() => Skip = Thorough.Skip;
}

/// <summary>A property test with expensive cases. It runs all cases with <c>HYPERSPACE_TESTS=all</c>, and a tenth of them (at least 10) otherwise.</summary>
public sealed class ThoroughPropertyAttribute : PropertyAttribute
{
    /// <param name="cases">The number of cases in a full run.</param>
    public ThoroughPropertyAttribute(int cases) => MaxTest = Thorough.Of(cases, Math.Max(cases / 10, 10));
}
