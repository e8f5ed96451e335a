using System.Diagnostics;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Network.Transport;

namespace Hyperspace.Tests;

/// <summary>Keeps every peer that a test starts away from the real public network, even if the test forgets to listen on loopback.</summary>
internal static class NetworkGuard
{
    /// <summary>The variables for child processes. A closed loopback port replaces the public bootstrap nodes, RPC nodes and facilitators.</summary>
    public static IReadOnlyDictionary<string, string> Variables { get; } =
        new Dictionary<string, string>
        {
            ["HYPERSPACE_NETWORK"] = "off",

            // The tests' commands stand for a person's, although they have no terminal.
            [Hyperspace.Host.Api.ApiClient.GrantVariable] = "1",

            // Hundreds of test peers would each load the model, and rank differently until their backlog is embedded.
            ["HYPERSPACE_EMBEDDER"] = "none",
            ["HYPERSPACE_SKILLS_HOME"] = "off",
            [KnownChains.UrlOverrideVariable] = "http://127.0.0.1:1",
            ["HYPERSPACE_PUBLIC_BOOTSTRAP"] = "/ip4/127.0.0.1/tcp/1/p2p/12D3KooWEGiCKVJDBPRtN8PEPQnQ1Nq6GLbxFcaJxZV8KzCeSvHH",
        };

    /// <summary>Adds the variables to a child process that does not inherit them.</summary>
    public static void Apply(ProcessStartInfo start)
    {
        foreach (var (name, value) in Variables)
        {
            start.Environment[name] = value;
        }
    }

    /// <summary>Guards this process and the processes that it starts.</summary>
    public static void Install()
    {
        AppContext.SetSwitch(NetworkLifetime.ForbidBuiltInBootstrapSwitch, true);

        // The tests' commands stand for a person's, even if a coding agent runs the tests.
        Array.ForEach(Hyperspace.Host.Api.ApiClient.AgentVariables, name => Environment.SetEnvironmentVariable(name, null));
        foreach (var (name, value) in Variables)
        {
            Environment.SetEnvironmentVariable(name, value);
        }
    }
}
