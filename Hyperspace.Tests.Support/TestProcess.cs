using System.Runtime.CompilerServices;

namespace Hyperspace.Tests;

/// <summary>Prepares a test process. PeerTests.props compiles this file into each test project that runs peers.</summary>
internal static class TestProcess
{
    [ModuleInitializer]
    internal static void Initialize() => NetworkGuard.Install();
}
