using System.Diagnostics;
using Hyperspace.Benchmarks.Net;

namespace Hyperspace.Tests.Interop;

/// <summary>Starts the bare libp2p peer of <c>Hyperspace.Benchmarks/Net</c>, by default on loopback.</summary>
internal static class NetProcess
{
    public static ProcessStartInfo CreateStartInfo(params string[] arguments) =>
        new("dotnet", [typeof(NetProgram).Assembly.Location, .. arguments])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };

    public static Task<JsonLinesPeer> StartAsync(params string[] arguments) => JsonLinesPeer.StartAsync("the bare peer", CreateStartInfo(arguments));
}
