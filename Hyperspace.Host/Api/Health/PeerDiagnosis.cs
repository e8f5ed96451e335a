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

/// <summary>Looks at the peer of this process for what <c>hyperspace doctor</c> tells.</summary>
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

    // What has a check of its own here.
    private static readonly string[] LookedAt = ["disk", "tools"];

    /// <summary>All that is not as it should be.</summary>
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
                // Nothing is said of what nobody could tell.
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

    /// <summary>What is wrong with an MCP server; null when nothing is.</summary>
    internal static Finding? Of(McpServerStatus server) =>
        server switch
        {
            { WantsCredentials: true } => Findings.Broken(
                "mcp",
                $"The MCP server '{server.Name}' refuses its credentials; as a rule its token has expired.",
                "Run 'hyperspace tools import' again with its new token in --header or --env, and with the same --tool."
            ),
            { Problem: { } problem } => Findings.Broken(
                "mcp",
                $"The MCP server '{server.Name}' cannot be used, and so its tools: {problem}",
                "Run its command by hand, or open its address, to see what it says; if they have changed, run 'hyperspace tools import' again."
            ),
            { StartingFor: { } since } when since > Slow => Findings.Warning(
                "mcp",
                $"The MCP server '{server.Name}' has been starting for {since.TotalSeconds:0} s.",
                "Wait if npx or uvx downloads it for the first time; else run its command by hand to see what it waits for."
            ),
            _ => null,
        };

    private static Finding Of(KeyValuePair<string, PartHealth> part, bool isJournalDown)
    {
        var problem = $"The part '{part.Key}' is {part.Value.Status}: {part.Value.Reason}";

        // The other parts wait for the journals, and a restart would not help them.
        return isJournalDown
            ? Findings.Broken(
                "parts",
                problem,
                "End the program that has the database open, or see that the disk works, or that PostgreSQL runs; the peer then goes on by itself."
            )
            : Findings.Broken("parts", problem, "Look into the log with 'hyperspace logs'; if it stays so for a minute, restart the peer.");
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
            return [Findings.FromMessage("mcp", $"The tools of this peer give no answer. {e.Message}", "Restart the peer.")];
        }
    }
}
