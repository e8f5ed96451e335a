using Akka.Actor;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>Starts a reconciliation when a payee connects, and collects the differences that remain.</content>
internal sealed partial class ChannelListActor
{
    private static readonly TimeSpan CompareTimeout = TimeSpan.FromSeconds(3);

    // Only trusted payers' latest statements are kept, because any stranger can invent a difference. Payers state again after this peer restarts.
    private readonly Dictionary<(string Payer, Currency Currency), List<LedgerDifference>> _differences = [];
    private readonly Dictionary<ChannelKey, long> _comparedOverRelayAt = [];

    private void RegisterReconciliationHandlers(ISwitch? network, TimeProvider time)
    {
        Command<PeerConnected>(connected => OnConnected(connected, time));
        Command<PayerStated>(stated =>
            GetExternalTotalAsync(_state, stated.Payer, stated.Currency).PipeTo(Self, Sender, total => new TotalLoaded(stated, total), ToTimeoutRefusal)
        );
        Command<TotalLoaded>(loaded => OnStated(loaded.Stated, loaded.Total));
        Command<CompareLedgers>(_ =>
        {
            var asPayee = _differences.Values.SelectMany(found => found).ToList();
            Task.WhenAll(GetConnectedKeys(network).Select(key => CompareAsync(key, findsLostChannels: true)))
                .PipeTo(Sender, Self, asPayer => new LedgerDifferences([.. asPayer.SelectMany(found => found), .. asPayee]), ToTimeoutRefusal);
        });
    }

    // A backup can be older than the first purchase from a seller, so any connected Hyperspace peer may be a payee.
    private IEnumerable<ChannelKey> GetConnectedKeys(ISwitch? network)
    {
        var peers = network?.ConnectedPeers.Concat(network.LimitedPeers).ToList() ?? [];
        var connected = peers.Select(peer => peer.ToString()).ToHashSet();
        var possible = peers
            .Where(peer => network!.Find(peer)?.Protocols.Contains(RpcService.ProtocolId) == true)
            .Select(peer => new ChannelKey(peer.ToString(), Currency.Usdc))
            .Except(_state.PayerKeys)
            .OrderBy(key => _quotas.IsStranger(key.PayeePeerId))
            .Take(MaxConcurrentQueries);
        return _state.PayerKeys.Where(key => connected.Contains(key.PayeePeerId)).Concat(possible);
    }

    private void OnConnected(PeerConnected connected, TimeProvider time)
    {
        foreach (var key in _state.PayerKeys.Where(key => key.PayeePeerId == connected.Peer))
        {
            // A public relay's circuit is renewed every few minutes, and its traffic is capped.
            if (connected.IsRelayed)
            {
                if (_comparedOverRelayAt.TryGetValue(key, out var last) && time.GetElapsedTime(last) < ChannelLimits.RelayedReconciliationInterval)
                {
                    continue;
                }

                _comparedOverRelayAt[key] = time.GetTimestamp();
            }

            CompareAsync(key, findsLostChannels: false).LogFailure(Log, "reconcile a channel");
        }
    }

    private void OnStated(PayerStated stated, ExternalTotal total)
    {
        if (!_quotas.IsStranger(stated.Payer))
        {
            var key = (stated.Payer, stated.Currency);
            var external = _differences.GetValueOrDefault(key, []).FindAll(found => found.ChannelId is null);
            if (stated.PaidMicro is { } paid && total.ReceivedMicro is { } received)
            {
                external = paid > received ? [new(stated.Payer, stated.Currency, IsPayer: false, ChannelId: null, paid, received)] : [];
            }

            _differences[key] = [.. stated.Differences, .. external];
        }

        Sender.Tell(total);
    }

    private void UpdateExternalDifference(string payer, Currency currency)
    {
        var differences = _differences.GetValueOrDefault((payer, currency), []);
        if (differences.Find(found => found.ChannelId is null) is { } stated)
        {
            var received = _state.GetReceivedMicro(payer, currency);
            differences.Remove(stated);
            differences.AddRange(stated.PayerMicro > received ? [stated with { PayeeMicro = received }] : []);
        }
    }

    // A payee that does not respond in time shows no difference. The channel continues in the background.
    private async Task<IReadOnlyList<LedgerDifference>> CompareAsync(ChannelKey key, bool findsLostChannels)
    {
        var total = await GetExternalTotalAsync(_state, key.PayeePeerId, key.Currency);
        var compare = new PayerChannelActor.Compare(key, -total.ReceivedMicro, findsLostChannels);
        return (await _registry.Get<ActorKeys.PayerChannels>().AskEntityAsync<LedgerDifferences>(compare, CompareTimeout)).Value?.Differences ?? [];
    }

    // A debtor records its transfer before the creditor does.
    private async Task<ExternalTotal> GetExternalTotalAsync(ChannelListState state, string counterparty, Currency currency)
    {
        var total = new ExternalTotal(state.GetReceivedMicro(counterparty, currency));
        if (!_registry.TryGet<ActorKeys.TokenTransfers>(out var wallet))
        {
            return total;
        }

        var list = await wallet.AskEntityAsync<TokenTransferList>(new TokenTransferCommands.List(), CompareTimeout);
        var unfinished = list.Value?.Transfers.Where(transfer => transfer.Status is TokenTransferStatus.Pending or TokenTransferStatus.Confirmed);
        return unfinished?.All(transfer => transfer.Order.Creditor != counterparty) == true ? total : new(ReceivedMicro: null);
    }

    /// <summary>Reports the result of a payer's statements. Replies with <see cref="ExternalTotal"/>.</summary>
    internal sealed record PayerStated(string Payer, Currency Currency, IReadOnlyList<LedgerDifference> Differences, long? PaidMicro) : IInternalMessage;

    /// <summary>The net amount received from a counterparty outside channels, or null while a transfer to it may be in flight.</summary>
    internal sealed record ExternalTotal(long? ReceivedMicro) : IInternalMessage;

    /// <summary>Reports new connections to the channel list.</summary>
    internal sealed class ConnectionObserver(IActorRef list) : ISwitchObserver
    {
        public void PeerIdentified(PeerRecord peer) => list.Tell(new PeerConnected(peer.Peer.ToString(), IsRelayed: false), ActorRefs.NoSender);

        public void PeerReconnected(PeerRecord peer) => PeerIdentified(peer);

        public void LimitedPeerIdentified(PeerRecord peer) => list.Tell(new PeerConnected(peer.Peer.ToString(), IsRelayed: true), ActorRefs.NoSender);

        public void PeerDisconnected(PeerId peer) { }
    }

    /// <summary>Reports a new connection. The message has no reply.</summary>
    internal sealed record PeerConnected(string Peer, bool IsRelayed) : IInternalMessage, Akka.Event.IDeadLetterSuppression;

    private sealed record TotalLoaded(PayerStated Stated, ExternalTotal Total);
}
