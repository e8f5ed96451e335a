namespace Hyperspace.Tests;

/// <summary>The assembly in which xUnit finds each <see cref="TestCategory"/>. The libp2p tests compile their own copy.</summary>
internal static class TraitAssembly
{
    public const string Name = "Hyperspace.Tests.Support";
}
