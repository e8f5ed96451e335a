using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Libp2p.AutoNat;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Host.Api.Health;

/// <summary>Diagnoses the peer that runs in this process, for <c>hyperspace doctor</c>.</summary>
internal sealed class PeerDiagnosis(
    PeerOptions options,
    PeerIdentity identity,
    Libp2pSwitch network,
    AutoNatClient autoNat,
    PeerActors actors,
    PeerHealth health,
    FreeSpace freeSpace
)
{
    private static readonly TimeSpan Slow = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan ServersTimeout = TimeSpan.FromSeconds(8);

    // These components have dedicated checks below, so their health results are skipped.
    private static readonly string[] LookedAt = ["disk", "tools"];

    /// <summary>Runs all checks and returns the problems found.</summary>
    public async Task<Client.Api.Diagnosis> LookAsync(CancellationToken cancellationToken)
    {
        var parts = health.LookAsync();
        var servers = ServersAsync(cancellationToken);
        var chains = ChainFindings.LookAsync(options, identity.Wallet.Address, cancellationToken);
        var (clocks, reach) = (network.ClockDifferences(), autoNat.State.Verdict);
        var failing = (await parts).Parts!.Where(part => part.Value.Reason is not null && !LookedAt.Contains(part.Key)).ToList();
        var isJournalDown = failing.Exists(part => part.Key is "journal" or "payments");
        string[] known = ["parts", "disk", "permission", "bootstrap", "mcp"];
        return Findings.Of(
            [
                .. known,
                // List a check as performed only if it had data to evaluate.
                .. clocks.Count == 0 ? [] : (string[])["clock"],
                .. reach == Reachability.Unknown ? [] : (string[])["reach"],
                .. options.Chains.Count == 0 ? [] : (string[])["chain"],
            ],
            [
                DirectoryFindings.Disk(options.DataDirectory, freeSpace(options.DataDirectory)),
                DirectoryFindings.Permission(options.DataDirectory),
                .. failing.Select(part => Of(part, isJournalDown)),
                NetworkFindings.Clock([.. clocks.Values]),
                .. NetworkFindings.Bootstrap(options, identity.PeerId, network.ConnectedPeers, network.LastFailureOf),
                NetworkFindings.Reach(options, reach, network.ListenAddresses),
                .. await servers,
                .. await chains,
            ]
        );
    }

    /// <summary>Returns the finding for an MCP server, or null if the server has no problem.</summary>
    internal static Finding? Of(McpServerStatus server) =>
        server switch
        {
            { NeedsCredentials: true } => Findings.Broken(
                "mcp",
                $"MCP server '{server.Name}' rejected the configured credentials. The token has probably expired.",
                "Run 'hyperspace tools import' again with a new token in --header or --env and the same --tool options."
            ),
            { Problem: { } problem } => Findings.Broken(
                "mcp",
                $"MCP server '{server.Name}' and its tools are unavailable: {problem}",
                "Run the server's command manually or open its URL to see the error. "
                    + "If the command or URL has changed, run 'hyperspace tools import' again."
            ),
            { StartingFor: { } since } when since > Slow => Findings.Warning(
                "mcp",
                $"MCP server '{server.Name}' has been starting for {since.TotalSeconds:0} s.",
                "Wait if npx or uvx is downloading the server for the first time. Otherwise, run the server's command manually to see why it is blocked."
            ),
            _ => null,
        };

    private static Finding Of(KeyValuePair<string, PartHealth> part, bool isJournalDown)
    {
        var problem = $"Component '{part.Key}' is {part.Value.Status}: {part.Value.Reason}";

        // If a journal is down, the other components are blocked on it and a restart would not help.
        return isJournalDown
            ? Findings.Broken(
                "parts",
                problem,
                "Close any program that has the database open, and check that the disk works or that PostgreSQL is running. "
                    + "The peer then recovers automatically."
            )
            : Findings.Broken("parts", problem, "Check the log with 'hyperspace logs'. If the problem lasts more than a minute, restart the peer.");
    }

    private async Task<IEnumerable<Finding>> ServersAsync(CancellationToken cancellationToken)
    {
        try
        {
            var list = await actors.AskAsync<ActorKeys.Tools, McpServerList>(new ToolCommands.CheckMcpServers(), ServersTimeout, cancellationToken);
            return list.Servers.Select(Of).OfType<Finding>();
        }
        catch (JsonRpcException e)
        {
            return [Findings.FromMessage("mcp", $"The peer's tool registry is not responding. {e.Message}", "Restart the peer.")];
        }
    }
}
