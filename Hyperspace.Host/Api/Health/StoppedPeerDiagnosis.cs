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
/// Looks at what a peer needs that does not run or does not start. Its bootstrap peers are dialled by a bare libp2p peer with a key of its own, which also
/// reads their clocks.
/// </summary>
/// <param name="dataDirectory">The peer's.</param>
/// <param name="settings">How it would be started.</param>
/// <param name="freeSpace">Tells what disks have left.</param>
internal sealed class StoppedPeerDiagnosis(string dataDirectory, Func<(PeerOptions Options, int ApiPort)> settings, FreeSpace freeSpace)
{
    private static readonly TimeSpan DialTimeout = TimeSpan.FromSeconds(8);
    private static readonly TimeSpan ClockTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan Look = TimeSpan.FromMilliseconds(50);

    // What could be looked at: of the rest nothing is said.
    private readonly List<string> _checked = ["peer"];

    /// <summary>All that is not as it should be.</summary>
    public async Task<Client.Api.Diagnosis> LookAsync(CancellationToken cancellationToken)
    {
        if (!Directory.Exists(dataDirectory) && !File.Exists(dataDirectory))
        {
            return Findings.Of(_checked, [NoPeer($"No peer was ever started on {dataDirectory}.")]);
        }

        _checked.Add("permission");
        if (DirectoryFindings.Permission(dataDirectory) is { } closed)
        {
            // Whether a peer runs there can't be seen.
            return Findings.Of(_checked, [closed]);
        }

        if (IsTaken())
        {
            return Findings.Of(
                _checked,
                [
                    Findings.Broken(
                        "peer",
                        $"A peer has {dataDirectory} locked and does not answer: it is starting, stopping, or it hangs.",
                        "Wait a moment and ask again; if it stays so, 'hyperspace logs' may say why, and ending the process frees the directory."
                    ),
                ]
            );
        }

        _checked.AddRange(["disk", "keys", "journals", "settings"]);
        List<Finding?> findings =
        [
            NoPeer($"No peer runs on {dataDirectory}{LastWords()}."),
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
            findings.Add(Findings.FromMessage("settings", e.Message, "Correct it, and start the peer again."));
        }

        return Findings.Of(_checked, findings);
    }

    private Finding NoPeer(string problem) =>
        Findings.Broken(
            "peer",
            problem,
            // A process of a cluster may stand by, and can't be detached.
            $"Start it with 'hyperspace start {(DirectoryFindings.HasDatabase(dataDirectory) ? "" : "--detach ")}--data {dataDirectory}', "
                + "or name another directory with --data."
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

    /// <summary>A peer in the background that failed said why at last.</summary>
    private string LastWords()
    {
        var log = Path.Combine(dataDirectory, BackgroundFiles.LogFileName);
        return File.Exists(log) && File.ReadLines(log).LastOrDefault(line => line.Length > 0) is { } last && last.StartsWith("Error", StringComparison.Ordinal)
            ? $"; its log ends with \"{last.TrimEnd('.')}\""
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

        // Without bootstrap peers nothing can be said here: the peer may know others from earlier.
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
            // The switch remembers why.
        }
    }

    private async Task<IEnumerable<Finding?>> DatabaseAndPortsAsync(PeerOptions options, int apiPort, CancellationToken cancellationToken)
    {
        if (options.Database is { } database)
        {
            _checked.Add("database");
            try
            {
                var members = await PeerMember.ReadAsync(database.Url, cancellationToken);
                if (
                    database.Cluster is not null
                    && members.Any(member => member is { IsActive: true, IsSilent: false } && member.Host == Environment.MachineName)
                )
                {
                    // That process has the ports by right, and this one would stand by.
                    return [];
                }
            }
            catch (DatabaseException e)
            {
                return [Findings.Broken("database", e.Message, "The peer starts only when it can use its database.")];
            }
        }

        _checked.Add("ports");
        return [PortFindings.Api(apiPort), .. options.Listen.Select(PortFindings.Listen)];
    }
}
