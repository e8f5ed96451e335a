using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Network.Circles;
using Hyperspace.Actors.Network.Transport;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Tools.Shop;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Memory;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Host.Api.Health;

/// <summary>Diagnoses the peer that runs in this process, for <c>hyperspace doctor</c>.</summary>
internal sealed class PeerDiagnosis(
    PeerOptions options,
    IChainSettings chainSettings,
    PeerIdentity identity,
    Libp2pSwitch network,
    ISwitch neighbours,
    NetworkMonitor monitor,
    MemberProbe members,
    IdentityProbe copies,
    PeerActors actors,
    PeerHealth health,
    SharingFindings sharing,
    SalesCheck sales,
    PlaybookInventory playbooks,
    StorageReport storage,
    StoreManifest stores,
    FreeSpaceProvider freeSpace,
    TimeProvider time
)
{
    /// <summary>The name of the check that compares the running program with the installed one.</summary>
    public const string Program = "program";

    /// <summary>The part of the findings about a lack of contact with a circle.</summary>
    public const string Sync = "sync";

    private static readonly TimeSpan SlowStartThreshold = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan CheckTimeout = TimeSpan.FromSeconds(8);

    // These sources have dedicated checks below, so their faults are skipped. The tool registry reports the MCP servers.
    private static readonly string[] SeparatelyChecked = ["disk", "registry", "neighbors"];
    private readonly string _build = SelfProcess.IdentifyInstalledBuild();

    /// <summary>Runs all checks and returns the problems found.</summary>
    public async Task<Client.Api.Diagnosis> DiagnoseAsync(CancellationToken cancellationToken, bool isQuick = false)
    {
        var faults = health.ListFaultsAsync();
        var report = storage.CreateAsync(cancellationToken);
        var servers = CheckBackendsAsync(cancellationToken);
        var models = ModelFindings.CheckAsync(actors, sales, cancellationToken);
        var cluster = ClusterFindings.CheckAsync(options.Database, cancellationToken);
        var unshared = sharing.CheckAsync(cancellationToken);
        var notes = CheckNotesAsync(cancellationToken);
        var circles = CheckCirclesAsync(cancellationToken);
        var hasCopy = copies.HasCopyAsync();
        var chains = ChainFindings.CheckAsync(options with { Chains = chainSettings.All }, identity.Wallet.Address, cancellationToken);
        var unsold = sales.CheckToolsAsync();
        var channels = CheckChannelsAsync(cancellationToken);
        var ledgers = CheckLedgersAsync(cancellationToken);
        var clocks = network.GetClockSkews();
        var state = monitor.GetSnapshot();
        var failing = (await faults).Where(found => !SeparatelyChecked.Contains(found.Fault.Source)).ToList();
        var isStoreFailing = failing.Exists(found => found.Fault.IsStore);
        var (disk, retention) = await report;

        // List a check as performed only if it had data to evaluate.
        List<string> performed = ["parts", "disk", "permission", "mcp", "keys", Program];
        if (options.Database?.Cluster is not null)
        {
            performed.Add(ClusterFindings.Name);
        }

        if (clocks.Count > 0)
        {
            performed.Add("clock");
        }

        string[] bootstrap = options.Bootstrap.Count == 0 ? [] : ["bootstrap"];
        performed.AddRange(ConnectivityFindings.ListPassed(state).Union(bootstrap));
        if (monitor.Traffic.Budget.State.BytesPerDay is not null)
        {
            performed.Add("traffic");
        }

        if (chainSettings.All.Count > 0)
        {
            performed.AddRange(["chain", EarningsFindings.Name]);
        }

        var diagnosis = Findings.ToDiagnosis(
            performed,
            [
                DirectoryFindings.CheckDisk(options.DataDirectory, freeSpace(options.DataDirectory)),
                DirectoryFindings.CheckWritable(options.DataDirectory),
                .. DirectoryFindings.CheckSettingsPermissions(options.DataDirectory),
                DirectoryFindings.CheckLostKeys(options.DataDirectory, stores),
                .. DirectoryFindings.CheckDatabases(options.DataDirectory, stores, isStopped: false, isQuick),
                .. await notes,
                await hasCopy ? Findings.Broken("keys", IdentityProbe.Problem, IdentityProbe.Remedy) : null,
                CheckBuild(),
                .. failing.Select(found => ToFinding(found.Component, found.Fault, isStoreFailing)),
                NetworkFindings.CheckClockSkew([.. clocks.Values]),
                .. NetworkFindings.CheckBootstrap(options, identity.PeerId, neighbours.ConnectedPeers, network.GetLastDialFailure),
                .. ConnectivityFindings.Check(state),
                NetworkFindings.CheckTraffic(monitor.Traffic.Budget.State),
                NetworkFindings.CheckRelayCap(monitor.Traffic.RelayCap),
                .. await cluster,
                .. await circles,
                .. PlaybookFindings.Check(playbooks, actors.Scope),
                .. await unshared,
                .. await servers,
                .. await models,
                .. await chains,
                .. (await unsold).Select(ChainFindings.FromSales),
                .. await channels,
                .. await ledgers,
                .. retention,
            ]
        );
        return diagnosis with { Disk = disk };
    }

    /// <summary>Returns a diagnostic finding that describes an MCP server's problem, or null if the server has no problem.</summary>
    internal static Finding? ToFinding(McpServerStatus server) =>
        server switch
        {
            { NeedsCredentials: true, LoginCommand: { } login } => Findings.Broken(
                "mcp",
                $"The login for MCP server '{server.Name}' has expired or was revoked.",
                $"Run '{login}'."
            ),
            { NeedsCredentials: true } => Findings.Broken(
                "mcp",
                $"MCP server '{server.Name}' rejected the configured credentials. The token has probably expired.",
                "Run 'hyperspace tools import' again with a new token in --header or --env. Keep the same --tool options as before. "
                    + "If the server uses OAuth, run 'hyperspace tools login URL' instead."
            ),
            { Problem: { } problem } => Findings.Broken(
                "mcp",
                $"MCP server '{server.Name}' and its tools are unavailable: {problem}",
                "Run the server's command manually or open its URL to see the error. "
                    + "If the command or URL has changed, run 'hyperspace tools import' again."
            ),
            { StartingFor: { } since } when since > SlowStartThreshold => Findings.Warning(
                "mcp",
                $"MCP server '{server.Name}' has been starting for {since.TotalSeconds:0} s.",
                "If npx or uvx is downloading the server for the first time, wait for the download to finish. "
                    + "Otherwise, run the server's command manually to see why the server does not start."
            ),
            { MissingSandboxReason: { } reason } => Findings.Warning(
                "mcp",
                $"No sandbox is available, so MCP server '{server.Name}' can read all of your files, including this peer's keys.",
                reason
            ),
            _ => null,
        };

    private static Finding DescribeFailingTool(FailingTool tool) =>
        tool.IsUnavailable
            ? Findings.Broken(
                "tools",
                $"Tool '{tool.Name}' is unavailable, so its calls are refused. {tool.Error}",
                $"Start its backend, and the tool is offered again. Otherwise run 'hyperspace tools remove {tool.Name}'."
            )
            : Findings.Warning(
                "tools",
                $"One caller's latest calls to tool '{tool.Name}' all failed. {tool.Error}",
                "Check the backend's log. The tool stays on offer, because the caller's arguments may be the cause."
            );

    private static Finding ToFinding(string component, HealthFault fault, bool isStoreFailing)
    {
        var problem = $"Component '{component}' is {(fault.IsDown ? "down" : "degraded")}: {fault}";

        // If a database is failing, the actors are blocked on it and a restart would not help.
        return isStoreFailing
            ? Findings.Broken(
                "parts",
                problem,
                "Close any program that has the database open. Check that the disk works and, if you use PostgreSQL, that it is running. "
                    + "The peer then recovers automatically."
            )
            : Findings.Broken("parts", problem, "Check the log with 'hyperspace logs'. If the problem lasts more than a minute, restart the peer.");
    }

    private Finding? CheckBuild()
    {
        if (SelfProcess.IdentifyInstalledBuild() == _build)
        {
            return null;
        }

        return Findings.Broken(Program, "The program was upgraded or deleted after the peer started.", "Restart the peer, or run 'hyperspace setup'.");
    }

    private async Task<IEnumerable<Finding>> CheckChannelsAsync(CancellationToken cancellationToken)
    {
        try
        {
            var totals = await actors.AskAsync<ActorKeys.Channels, ChannelTotals>(new GetChannelTotals(), CheckTimeout, cancellationToken);
            var queries = totals.Receiving.Where(channel => channel.OnChain).Select(channel => new EarningsCommands.Get(channel.ChannelId));
            var earnings = await Task.WhenAll(
                queries.Select(query => actors.AskAsync<ActorKeys.PayeeChannels, ChannelEarnings>(query, CheckTimeout, cancellationToken))
            );
            return
            [
                .. ChannelProblems.FindUnconfiguredChains(chainSettings.All, totals).Select(problem => Findings.FromMessage("chain", problem, "")),
                .. ChannelProblems.FindDepositProblems(totals).Select(problem => Findings.FromMessage("chain", problem, "Check 'hyperspace logs'.")),
                .. EarningsFindings.Check(earnings, time.GetUtcNow(), isRunning: true),
            ];
        }
        catch (JsonRpcException e)
        {
            // Without a chain, the check of the components is enough to report that payments are not responding.
            return chainSettings.All.Count == 0
                ? []
                : [Findings.Warning(EarningsFindings.Name, $"Deposits and earnings could not be checked. {e.Message}", "Try again.")];
        }
    }

    private async Task<IEnumerable<Finding>> CheckLedgersAsync(CancellationToken cancellationToken)
    {
        try
        {
            var found = await actors.AskAsync<ActorKeys.Channels, LedgerDifferences>(new CompareLedgers(), CheckTimeout, cancellationToken);
            return found.Differences.Select(LedgerFindings.Describe);
        }
        catch (JsonRpcException)
        {
            // The check of the components reports that payments are not responding.
            return [];
        }
    }

    private async Task<Finding?[]> CheckNotesAsync(CancellationToken cancellationToken)
    {
        try
        {
            var status = await actors.AskAsync<ActorKeys.Memory, MemoryStatus>(new MemoryCommands.GetStatus(), CheckTimeout, cancellationToken);
            return [DirectoryFindings.CheckUnreadableNotes(status.UnreadableNotes), DirectoryFindings.CheckUnindexableNotes(status.Unindexable)];
        }
        catch (JsonRpcException)
        {
            // The check of the components reports that the memory is not responding.
            return [];
        }
    }

    private async Task<IEnumerable<Finding>> CheckCirclesAsync(CancellationToken cancellationToken)
    {
        try
        {
            await members.RunAsync().WaitAsync(cancellationToken);
            var list = await actors.AskAsync<ActorKeys.Circles, Contracts.Circles.CircleList>(
                new Contracts.Circles.CircleCommands.List(),
                CheckTimeout,
                cancellationToken
            );
            return from found in list.Circles.SelectMany(circle => circle.Problems).Concat(list.PendingJoins)
                let part = found.IsAboutSync ? Sync : "circles"
                select found.IsBroken ? Findings.Broken(part, found.Problem, found.Remedy) : Findings.Warning(part, found.Problem, found.Remedy);
        }
        catch (JsonRpcException e)
        {
            return [Findings.Warning("circles", $"The circles could not be checked. {e.Message}", "Try again.")];
        }
    }

    private async Task<IEnumerable<Finding>> CheckBackendsAsync(CancellationToken cancellationToken)
    {
        try
        {
            var list = await actors.AskAsync<ActorKeys.Tools, BackendList>(new ToolCommands.CheckBackends(), CheckTimeout, cancellationToken);
            return list.Servers.Select(ToFinding).OfType<Finding>().Concat(list.FailingTools.Select(DescribeFailingTool));
        }
        catch (JsonRpcException e)
        {
            return [Findings.FromMessage("mcp", $"The peer's tool registry is not responding. {e.Message}", "Restart the peer.")];
        }
    }
}
