using System.Runtime.CompilerServices;

[assembly: TestCollectionOrderer("Hyperspace.Tests.LongestFirst", "Hyperspace.Tests.Support")]

namespace Hyperspace.Tests;

/// <summary>Prepares a test process. PeerTests.props compiles this file into each test project that runs peers.</summary>
internal static class TestProcess
{
    [ModuleInitializer]
    internal static void Initialize() => NetworkGuard.Install();
}
