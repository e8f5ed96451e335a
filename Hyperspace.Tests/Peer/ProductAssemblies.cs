using System.Reflection;
using Hyperspace.Actors.Learning;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Host.Process;

namespace Hyperspace.Tests;

/// <summary>The assemblies that tests scan to enforce a rule on all types.</summary>
internal static class ProductAssemblies
{
    /// <summary>The assemblies that contain the primitives.</summary>
    public static IReadOnlyList<Assembly> Actors { get; } = [typeof(PeerOptions).Assembly, typeof(LearningModule).Assembly];

    /// <summary>The host and <see cref="Actors"/>.</summary>
    public static IReadOnlyList<Assembly> Peer { get; } = [typeof(PeerProcess).Assembly, .. Actors];
}
