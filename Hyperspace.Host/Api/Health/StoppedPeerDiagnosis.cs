using Hyperspace.Actors.Cluster.Membership;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Client.Api;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Relay;
using Hyperspace.Libp2p.Switch;

namespace Hyperspace.Host.Api.Health;

/// <summary>
/// Diagnoses a peer that is stopped or fails to start. A minimal libp2p host with a temporary key dials the bootstrap peers and reads their clocks.
/// </summary>
/// <param name="dataDirectory">The peer's data directory.</param>
/// <param name="settings">A function that returns the settings that the peer would start with.</param>
/// <param name="freeSpace">A function that returns the free disk space for a directory.</param>
internal sealed class StoppedPeerDiagnosis(string dataDirectory, Func<(PeerOptions Options, int ApiPort)> settings, FreeSpace freeSpace)
{
    private static readonly TimeSpan DialTimeout = TimeSpan.FromSeconds(8);
    private static readonly TimeSpan ClockTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan Look = TimeSpan.FromMilliseconds(50);

    // The checks that actually ran. The diagnosis does not mention the others.
    private readonly List<string> _checked = ["peer"];

    /// <summary>Runs all checks and returns the problems found.</summary>
    public async Task<Client.Api.Diagnosis> LookAsync(CancellationToken cancellationToken)
    {
        if (!Directory.Exists(dataDirectory) && !File.Exists(dataDirectory))
        {
            return Findings.Of(_checked, [NoPeer($"No peer has ever been started on {dataDirectory}.")]);
        }

        _checked.Add("permission");
        if (DirectoryFindings.Permission(dataDirectory) is { } closed)
        {
            // Without write access, the directory lock cannot be tested to see whether a peer is running.
            return Findings.Of(_checked, [closed]);
        }

        if (IsTaken())
        {
            return Findings.Of(
                _checked,
                [
                    Findings.Broken(
                        "peer",
                        $"A peer has locked {dataDirectory} but is not responding. The peer is starting, stopping or hung.",
                        "Wait a moment and try again. If the problem persists, check 'hyperspace logs', then terminate the process to release the "
                            + "directory."
                    ),
                ]
            );
        }

        _checked.AddRange(["disk", "keys", "journals", "settings"]);
        List<Finding?> findings =
        [
            NoPeer($"No peer is running on {dataDirectory}{LastWords()}."),
            DirectoryFindings.Disk(dataDirectory, freeSpace(dataDirectory)),
            DirectoryFindings.Keys(dataDirectory),
            .. DirectoryFindings.Journals(dataDirectory),
        ];
        try
        {
            var (options, port) = settings();
            findings.AddRange([.. await DatabaseAndPortsAsync(options, port, cancellationToken), .. await NetworkAsync(options, cancellationToken)]);
            if (options.Chains.Count > 0 && DirectoryFindings.Keys(dataDirectory) is null)
            {
                _checked.Add("chain");
                var wallet = IdentityStore.LoadOrCreate(dataDirectory, TimeProvider.System).Wallet.Address;
                findings.AddRange(await ChainFindings.LookAsync(options, wallet, cancellationToken));
            }
        }
        catch (CommandException e)
        {
            findings.Add(Findings.FromMessage("settings", e.Message, "Correct the setting and start the peer again."));
        }

        return Findings.Of(_checked, findings);
    }

    private Finding NoPeer(string problem) =>
        Findings.Broken(
            "peer",
            problem,
            // A cluster process may become a follower, so it cannot use --detach.
            $"Start the peer with 'hyperspace start {(DirectoryFindings.HasDatabase(dataDirectory) ? "" : "--detach ")}--data {dataDirectory}', or "
                + $"specify another directory with --data."
        );

    private bool IsTaken()
    {
        try
        {
            DataDirectoryLock.Take(dataDirectory).Dispose();
            return false;
        }
        catch (CommandException)
        {
            return true;
        }
    }

    /// <summary>Returns a message suffix that quotes the last line of the background log if that line is an error, or an empty string otherwise.</summary>
    private string LastWords()
    {
        var log = Path.Combine(dataDirectory, BackgroundFiles.LogFileName);
        return File.Exists(log) && File.ReadLines(log).LastOrDefault(line => line.Length > 0) is { } last && last.StartsWith("Error", StringComparison.Ordinal)
            ? $". The log ends with \"{last.TrimEnd('.')}\""
            : "";
    }

    private async Task<IReadOnlyList<Finding?>> NetworkAsync(PeerOptions options, CancellationToken cancellationToken)
    {
        using var keys = KeyPair.Generate();
        await using var network = new Libp2pSwitch(new SwitchOptions { KeyPair = keys, AgentVersion = options.AgentVersion });
        network.UseRelays();
        await Task.WhenAll(options.Bootstrap.Select(address => DialAsync(network, address, cancellationToken)));
        var connected = network.ConnectedPeers;
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(ClockTimeout);
        while (network.ClockDifferences().Count < connected.Count && !limit.IsCancellationRequested)
        {
            await Task.Delay(Look, limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        _checked.AddRange([
            .. network.ClockDifferences().Count == 0 ? [] : (string[])["clock"],
            .. options.Bootstrap.Count == 0 ? [] : (string[])["bootstrap"],
        ]);

        // Having no bootstrap peers is not reported here, because the peer may have saved addresses from earlier runs.
        return
        [
            NetworkFindings.Clock([.. network.ClockDifferences().Values]),
            .. options.Bootstrap.Count == 0 ? [] : NetworkFindings.Bootstrap(options, null, connected, network.LastFailureOf),
        ];
    }

    private static async Task DialAsync(Libp2pSwitch network, Multiaddr address, CancellationToken cancellationToken)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(DialTimeout);
        try
        {
            await network.DialAsync(address, limit.Token);
        }
        catch (Exception e) when (e is IOException || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested))
        {
            // The switch records the failure, which is read later through LastFailureOf.
        }
    }

    private async Task<IEnumerable<Finding?>> DatabaseAndPortsAsync(PeerOptions options, int apiPort, CancellationToken cancellationToken)
    {
        if (options.Database is { } database)
        {
            _checked.Add("database");
            try
            {
                var members = await ProcessInfo.ListAsync(database.Url, cancellationToken);
                if (
                    database.Cluster is not null
                    && members.Any(member => member is { IsLeader: true, IsUnresponsive: false } && member.Host == Environment.MachineName)
                )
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
        return [PortFindings.Api(apiPort), .. options.Listen.Select(PortFindings.Listen)];
    }
}
