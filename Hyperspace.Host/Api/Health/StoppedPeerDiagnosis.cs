using Hyperspace.Actors.Runtime.Cluster.Membership;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Retention;
using Hyperspace.Actors.Tools.Shop;
using Hyperspace.Client.Api;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Relay;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Host.Api.Health;

/// <summary>
/// Diagnoses a peer that is stopped or fails to start. To check the network, this class starts a minimal libp2p host with a temporary key. The host dials the
/// bootstrap peers and asks them for the time, to detect clock skew.
/// </summary>
/// <param name="dataDirectory">The peer's data directory.</param>
/// <param name="stores">The manifest that declares the keys and databases to check.</param>
/// <param name="settings">A function that returns the settings that the peer would start with.</param>
/// <param name="freeSpace">A function that returns the free disk space for a directory.</param>
internal sealed class StoppedPeerDiagnosis(
    string dataDirectory,
    StoreManifest stores,
    Func<(PeerOptions Options, int ApiPort)> settings,
    FreeSpaceProvider freeSpace
)
{
    private static readonly TimeSpan DialTimeout = TimeSpan.FromSeconds(8);
    private static readonly TimeSpan ClockTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    // The checks that actually ran. The diagnosis does not mention the others.
    private readonly List<string> _checked = ["peer"];

    /// <summary>Runs all checks and returns the problems found.</summary>
    public async Task<Client.Api.Diagnosis> DiagnoseAsync(CancellationToken cancellationToken)
    {
        if (!Directory.Exists(dataDirectory) && !File.Exists(dataDirectory))
        {
            return Findings.ToDiagnosis(_checked, [CreateNotRunningFinding($"No peer has ever been started on {dataDirectory}.", hasDatabase: false)]);
        }

        _checked.Add("permission");
        if (DirectoryFindings.CheckWritable(dataDirectory) is { } notWritable)
        {
            // Without write access, the directory lock cannot be tested to see whether a peer is running.
            return Findings.ToDiagnosis(_checked, [notWritable]);
        }

        if (DataDirectoryLock.IsHeld(dataDirectory))
        {
            return await DiagnoseLockedAsync(cancellationToken);
        }

        _checked.AddRange(["disk", "keys", "journals", "settings"]);
        List<Finding?> findings =
        [
            DirectoryFindings.CheckDisk(dataDirectory, freeSpace(dataDirectory)),
            .. DirectoryFindings.CheckSettingsPermissions(dataDirectory),
            DirectoryFindings.CheckKeys(dataDirectory, stores),
            .. DirectoryFindings.CheckDatabases(dataDirectory, stores, isStopped: true),
        ];
        DiskUse? disk = null;
        var hasDatabase = DirectoryFindings.HasDatabase(dataDirectory);
        try
        {
            var (options, port) = settings();
            hasDatabase |= options.Database is not null;
            disk = StorageReport.ToDiskUse(new PeerStorage(options, () => stores).Measure(), options.Retention);
            findings.Add(StorageReport.CheckLimit(disk));
            var portFindings = await CheckDatabaseAndPortsAsync(options, port, cancellationToken);
            var networkFindings = await CheckNetworkAsync(options, cancellationToken);
            findings.AddRange([.. portFindings, .. networkFindings]);
            await AddChainFindingsAsync(options, findings, cancellationToken);
        }
        catch (CommandException e)
        {
            findings.Add(Findings.FromMessage("settings", e.Message, "Correct the setting and start the peer again."));
        }

        findings.Insert(0, CreateNotRunningFinding($"No peer is running on {dataDirectory}{DescribeLastLogError()}.", hasDatabase));
        return Findings.ToDiagnosis(_checked, findings) with { Disk = disk };
    }

    private async Task<Client.Api.Diagnosis> DiagnoseLockedAsync(CancellationToken cancellationToken)
    {
        if (File.Exists(Path.Combine(dataDirectory, ApiPort.StandbyFileName)))
        {
            var follower = Findings.Broken(
                "peer",
                $"The follower on {dataDirectory} does not serve the API.",
                "Check the follower's log, and check with 'hyperspace cluster status' that there is a leader."
            );
            return Findings.ToDiagnosis(_checked, [follower, .. await ClusterFindings.CheckAsync(settings().Options.Database, cancellationToken)]);
        }

        var unresponsive = Findings.Broken(
            "peer",
            $"A peer has locked {dataDirectory} but is not responding. The peer is starting, stopping or hung.",
            "Wait a moment and try again. If the problem persists, check 'hyperspace logs', then terminate the peer's process to unlock the data directory."
        );
        return Findings.ToDiagnosis(_checked, [unresponsive]);
    }

    private async Task AddChainFindingsAsync(PeerOptions options, List<Finding?> findings, CancellationToken cancellationToken)
    {
        if (options.Chains.Count == 0 || !IdentityStore.Exists(dataDirectory) || DirectoryFindings.CheckKeys(dataDirectory, stores) is not null)
        {
            return;
        }

        _checked.Add("chain");
        var wallet = IdentityStore.LoadOrCreate(dataDirectory, RealTime.Clock).Wallet.Address;
        var sales = Task.WhenAll(options.Chains.Where(_ => options.Pay is not null).Select(chain => SalesCheck.CheckChainAsync(chain, wallet, RealTime.Clock)));
        findings.AddRange(await ChainFindings.CheckAsync(options, wallet, cancellationToken));
        findings.AddRange((await sales).OfType<SalesProblem>().Select(ChainFindings.FromSales));
        if (options.Database is null)
        {
            _checked.Add(EarningsFindings.Name);
            findings.AddRange(EarningsFindings.CheckStopped(dataDirectory, RealTime.Clock.GetUtcNow()));
        }
    }

    private Finding CreateNotRunningFinding(string problem, bool hasDatabase) =>
        Findings.Broken(
            "peer",
            problem,
            // A cluster process may become a follower, so it cannot use --detach.
            $"Start the peer with 'hyperspace start {(hasDatabase ? "" : "--detach ")}--data {dataDirectory}', or specify another directory with --data."
        );

    /// <summary>
    /// If the last line of the background peer's log is an error, returns text that quotes the line and can be appended to a message. Otherwise, returns an
    /// empty string.
    /// </summary>
    private string DescribeLastLogError() =>
        BackgroundFiles.ReadLastLogLine(dataDirectory) is { } last && last.StartsWith("Error", StringComparison.Ordinal)
            ? $". The log ends with \"{last.TrimEnd('.')}\""
            : "";

    private async Task<IReadOnlyList<Finding?>> CheckNetworkAsync(PeerOptions options, CancellationToken cancellationToken)
    {
        using var keys = KeyPair.Generate();
        await using var network = new Libp2pSwitch(new SwitchOptions { KeyPair = keys, AgentVersion = options.AgentVersion });
        network.UseRelays();
        await Task.WhenAll(options.Bootstrap.Select(address => DialAsync(network, address, cancellationToken)));
        var connected = network.ConnectedPeers;
        using var timeout = new TimedCancellation(ClockTimeout, RealTime.Clock, cancellationToken);
        while (network.GetClockSkews().Count < connected.Count && !timeout.Token.IsCancellationRequested)
        {
            await Task.Delay(PollInterval, RealTime.Clock, timeout.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        if (network.GetClockSkews().Count > 0)
        {
            _checked.Add("clock");
        }

        if (options.Bootstrap.Count > 0)
        {
            _checked.Add("bootstrap");
        }

        return
        [
            NetworkFindings.CheckClockSkew([.. network.GetClockSkews().Values]),
            .. NetworkFindings.CheckBootstrap(options, null, connected, network.GetLastDialFailure),
        ];
    }

    private static async Task DialAsync(Libp2pSwitch network, Multiaddr address, CancellationToken cancellationToken)
    {
        using var timeout = new TimedCancellation(DialTimeout, RealTime.Clock, cancellationToken);
        try
        {
            await network.DialAsync(address, timeout.Token);
        }
        catch (Exception e) when (e is IOException || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested))
        {
            // The switch records the failure, which is read later through GetLastDialFailure.
        }
    }

    private async Task<IEnumerable<Finding?>> CheckDatabaseAndPortsAsync(PeerOptions options, int apiPort, CancellationToken cancellationToken)
    {
        if (options.Database is { } database)
        {
            _checked.Add("database");
            try
            {
                var members = await ProcessInfo.ListAsync(database.Url, cancellationToken);
                var hasLocalLeader = members.Any(member => member.IsLeader && !member.IsUnresponsive && member.Host == Environment.MachineName);
                if (database.Cluster is not null && hasLocalLeader)
                {
                    // The leader on this machine legitimately holds the ports, and this process would start as a follower.
                    return [];
                }
            }
            catch (DatabaseException e)
            {
                return [Findings.Broken("database", e.Message, "Make the database available. The peer cannot start without it.")];
            }
        }

        _checked.Add("ports");
        return [PortFindings.CheckApiPort(apiPort), .. options.Listen.Select(PortFindings.CheckListenAddress)];
    }
}
