using System.Text.Json;
using Akka.Actor;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.ContentRouting;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Ping;
using Hyperspace.Libp2p.PubSub;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Libp2p.Traffic;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>node.*</c> API methods, which report the peer's identity, status and connections.</summary>
internal sealed class NodeMethods(
    PeerOptions options,
    PeerIdentity identity,
    IPeerDirectory directory,
    ISwitch network,
    NetworkMonitor monitor,
    IPubSub pubSub,
    IContentRouting routing,
    PingService ping,
    PeerActors actors,
    ActorSystem system,
    PeerHealth health,
    PeerDiagnosis diagnosis,
    StorageReport storage,
    Func<Dto.AkkaListener?> getAkkaListener,
    GracefulStop stop,
    TimeProvider time
) : IApiMethods
{
    private static readonly TimeSpan DialTimeout = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan PingTimeout = TimeSpan.FromSeconds(2);
    private readonly DateTimeOffset _startedAt = time.GetUtcNow();
    private readonly NeighborMonitor _neighbours = new(network, monitor, ping, actors, time, system.Log);

    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create((Dto.NodeInfo _, CancellationToken _) => Task.FromResult(GetInfo())),
            ApiMethod.Create((Dto.NodeStop _, CancellationToken _) => Task.FromResult(Stop())),
            ApiMethod.Create((Dto.NodeHealth _, CancellationToken _) => health.CheckAsync()),
            ApiMethod.Create((Dto.NodeDiagnose request, CancellationToken ct) => diagnosis.DiagnoseAsync(ct, request.Quick)),
            ApiMethod.Create(async (Dto.NodeDisk _, CancellationToken ct) => (await storage.CreateAsync(ct)).Disk),
            ApiMethod.Create(
                async (Dto.NodePeers _, CancellationToken ct) =>
                    (IReadOnlyList<Dto.ConnectedPeer>)await Task.WhenAll(monitor.GetPaths().Select(p => DescribeAsync(p.Peer, p.Path, ct)))
            ),
            ApiMethod.Create((Dto.NodeProcesses _, CancellationToken ct) => ListProcessesAsync(ct)),
            ApiMethod.Create((Dto.NodeNames _, CancellationToken _) => Task.FromResult(GetNames())),
            ApiMethod.Create((Dto.NodeNeighbours _, CancellationToken ct) => _neighbours.ListAsync(ct)),
            ApiMethod.Create<Dto.NodeConnect, Dto.DialledPeer>(ConnectAsync),
        ];

    private async Task<Dto.DialledPeer> ConnectAsync(Dto.NodeConnect request, CancellationToken cancellationToken)
    {
        if (!Multiaddr.TryParse(request.Multiaddr, out var address))
        {
            throw JsonRpcException.BadParams("Invalid multiaddr: expected a value such as /ip4/127.0.0.1/tcp/4001.");
        }

        using var timeout = new TimedCancellation(DialTimeout, time, cancellationToken);
        try
        {
            var peer = await network.DialAsync(address, timeout.Token);

            // A search asks only identified neighbors, and may be the caller's next request.
            await IdentifyWaiter.WaitAsync(network, peer, time);
            return new(peer.ToString());
        }
        catch (Exception e) when (e is IOException or OperationCanceledException or ArgumentException)
        {
            var code = e is ArgumentException ? ErrorCodes.InvalidParams : ErrorCodes.PeerUnreachable;
            throw JsonRpcException.FromRefusal(new Refusal(code, $"Failed to dial {address}: {e.Message}"));
        }
    }

    private async Task<IReadOnlyList<Dto.ClusterProcess>> ListProcessesAsync(CancellationToken cancellationToken)
    {
        const string NoCluster = "This peer is a single process. To form a cluster, start it with --database and --cluster.";
        var database = options.Database ?? throw JsonRpcException.FromRefusal(new Refusal(ErrorCodes.NotFound, NoCluster));
        try
        {
            return await ProcessReport.ListAsync(database, cancellationToken);
        }
        catch (DatabaseException e)
        {
            throw JsonRpcException.FromRefusal(new Refusal(ErrorCodes.Internal, e.Message));
        }
    }

    private Dto.StoppingPeer Stop()
    {
        // Calls in flight, including this one, complete before the server stops.
        stop.Begin();
        return new Dto.StoppingPeer(identity.PeerId.ToString());
    }

    private Dto.PeerInfo GetInfo()
    {
        var counters = pubSub.Counters;
        var state = monitor.GetSnapshot();
        return new Dto.PeerInfo(
            identity.PeerId.ToString(),
            options.DisplayName,
            ApiResults.MapAll(directory.ForToken().Circles, circle => circle.Name),
            Hex.Encode(identity.Wallet.Address.Span),
            Secp256k1Wallet.Library,
            ApiResults.MapAll(network.ListenAddresses, a => a.WithPeer(identity.PeerId).ToString()),
            options.AgentVersion,
            ApiResults.FormatEnum(options.Profile),
            Math.Round((time.GetUtcNow() - _startedAt).TotalSeconds, 3),
            state.Peers,
            [.. pubSub.Topics.Where(TenantAccess.SeesTopic).Order(StringComparer.Ordinal)],
            routing.RoutingTableSize,
            new Dto.GossipCounters(counters.Published, counters.Delivered, counters.Duplicates, counters.Rejected, counters.BytesIn, counters.BytesOut),
            Environment.WorkingSet,
            Environment.ProcessId,
            LongRunningWork.List(system),
            ToStatus(state),
            ToStatus(monitor.Traffic),
            [.. PeerSettings.All.Where(s => s.IsDeployment).Select(s => s.Variable).Where(name => Terminal.GetVariable(name) is [_, ..])],
            getAkkaListener()
        );
    }

    private static Dto.TrafficStatus ToStatus(TrafficMeter meter)
    {
        var budget = meter.Budget.State;
        var protocols = meter.Accounts.Select(account => new Dto.ProtocolTraffic(account.Label, account.Sent, account.Received));
        return new(
            [.. protocols.Where(p => p.Sent + p.Received > 0).OrderByDescending(p => p.Sent + p.Received)],
            budget.Spent,
            budget.BytesPerDay,
            budget.IsServingPaused
        );
    }

    private static Dto.NetworkStatus ToStatus(NetworkSnapshot state) =>
        new(
            ApiResults.FormatEnum(state.Options.Network),
            state.Options.IsLoopbackOnly,
            ApiResults.FormatEnum(state.Reachability),
            ApiResults.MapAll(state.Relays, relay => relay.ToString()),
            ApiResults.MapAll(state.Steps, s => new Dto.NetworkStep(JsonNamingPolicy.CamelCase.ConvertName(s.Step.ToString()), s.Succeeded, s.Detail))
        );

    // Members choose their own names, so a name that is not unique must not stand for a peer on its own.
    private IReadOnlyList<Dto.PeerName> GetNames()
    {
        var self = identity.PeerId.ToString();
        return
        [
            .. from id in directory.Circles.SelectMany(circle => circle.Members).Prepend(self).Distinct()
            let name = directory.GetDisplayName(id)
            where !string.IsNullOrEmpty(name)
            group (Id: id, Name: name) by name.ToUpperInvariant() into namesakes
            from peer in namesakes
            select new Dto.PeerName(peer.Id, namesakes.Count() == 1 ? peer.Name : $"{peer.Name}…{peer.Id[^6..]}", peer.Id == self),
        ];
    }

    private async Task<Dto.ConnectedPeer> DescribeAsync(PeerId peer, ConnectionPath path, CancellationToken cancellationToken)
    {
        var record = network.Find(peer);
        return new Dto.ConnectedPeer(
            peer.ToString(),
            ApiResults.MapAll(record?.Addresses ?? [], a => a.ToString()),
            await MeasureLatencyAsync(peer, cancellationToken),
            [.. record?.Protocols ?? []],
            record?.AgentVersion,
            directory.GetDisplayName(peer.ToString()),
            ApiResults.FormatEnum(directory.GetRelation(peer.ToString())),
            ApiResults.FormatEnum(path.Kind),
            path.Relay?.ToString(),
            path.IsLimited
        );
    }

    private async Task<double?> MeasureLatencyAsync(PeerId peer, CancellationToken cancellationToken)
    {
        try
        {
            return ApiResults.ToMilliseconds(await ping.PingAsync(peer, cancellationToken).WaitAsync(PingTimeout, time, cancellationToken));
        }
        catch (Exception e) when (e is IOException or TimeoutException)
        {
            return null;
        }
    }
}
