using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Network.Replication;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>Tracks all of this peer's payment channels. The actor is the only entity in its shard region.</summary>
internal sealed partial class ChannelListActor : JournaledActor
{
    /// <summary>The entity ID of the single channel list.</summary>
    public const string EntityId = "channels";

    private const int MaxConcurrentQueries = 64;
    private readonly IReadOnlyActorRegistry _registry;
    private readonly ulong _limitMicro;
    private readonly DailyQuotas _quotas;

    private ChannelListState _state = new();

    public ChannelListActor(IReadOnlyActorRegistry registry, PeerOptions options, DailyQuotas quotas, ISwitch? network, TimeProvider time)
        : base("channel-list", Journals.Payments)
    {
        _registry = registry;
        _limitMicro = options.MaxCreditMicro;
        _quotas = quotas;
        Recover<ChannelListEvents.PayerListed>(e => _state = _state.Apply(e));
        Recover<ChannelListEvents.PayeeAdmitted>(e => _state = _state.Apply(e));
        Recover<ChannelListEvents.PayeeReleased>(e => _state = _state.Apply(e));
        Recover<ChannelListEvents.CreditLimitSet>(e => _state = _state.Apply(e));
        Recover<ChannelListEvents.ExternalPaymentRecorded>(e => _state = _state.Apply(e));
        Command<ChannelListCommands.AddPayer>(list => CommitAndReply(_state.Decide(list), list.ChannelKey.ToString()));
        Command<ChannelListCommands.AdmitPayee>(Admit);
        Command<ChannelListCommands.ReleasePayee>(release => CommitAndReply((_state.Decide(release), null), release.ChannelId.Value));
        Command<ReleaseReserved>(release => Commit(_state.ReleaseReserved(release.ChannelId), () => { }));
        Command<ChannelListCommands.GetByPayer>(get => Sender.Tell(new ChannelsOfPayer([.. _state.GetChannels(get.PayerPeerId, get.Currency)])));
        Command<EarningsCommands.ListOpen>(_ =>
            Sender.Tell(new OpenIncomingChannels([.. _state.OpenPayeeIds]) { OnCredit = [.. _state.OpenPayeeIds.Where(_state.UsesCredit)] })
        );
        Command<GetChannelTotals>(_ =>
            GetTotalsAsync(_state)
                .PipeTo(Sender, Self, failure: e => new Refusal(ErrorCodes.Timeout, $"A payment channel did not respond. Try again. Details: {e.Message}"))
        );
        Command<CanExpire>(query => Sender.Tell(new ExpiryDecision(_state.FindPayerOfClosed(query.ChannelId) is { } payer && quotas.IsStranger(payer))));
        Command<WakePayers>(_ =>
        {
            foreach (var key in _state.PayerKeys)
            {
                registry.Get<ActorKeys.PayerChannels>().Tell(new PayerChannelActor.Wake(key), ActorRefs.NoSender);
            }
        });
        RegisterCreditHandlers();
        RegisterReconciliationHandlers(network, time);
        RegisterDepositHandlers(options.Deposits.TotalMicro ?? (2 * options.DailyLimitMicro), options.Deposits.TotalMicro ?? options.DailyLimitMicro);
        Command<StopEntity>(_ => Context.Stop(Self));
    }

    protected override object WriteFailedReply => JournalRefusals.Payments;

    private void CommitAndReply((object? Event, Refusal? Refusal) decision, string channel)
    {
        if (decision.Refusal is { } refusal)
        {
            Sender.Tell(refusal);
        }
        else
        {
            Commit(decision.Event, () => Sender.Tell(new ChannelListed(channel)));
        }
    }

    private void Commit(object? evt, Action then)
    {
        if (evt is null)
        {
            then();
            return;
        }

        Persist(evt, written =>
        {
            _state = _state.Apply(written);
            then();
        });
    }

    private async Task<ChannelTotals> GetTotalsAsync(ChannelListState state)
    {
        var paying = await QueryAllAsync<PayerChannelHistory>(
            _registry.Get<ActorKeys.PayerChannels>(),
            state.PayerKeys.Select(key => new PayerChannelCommands.GetHistory(key))
        );
        var receiving = await QueryAllAsync<PayeeChannelView>(
            _registry.Get<ActorKeys.PayeeChannels>(),
            state.PayeeIds.Select(id => new PayeeChannelCommands.Get(id, null))
        );
        return new ChannelTotals(paying.SelectMany(history => history.Channels).ToList(), receiving);
    }

    /// <summary>
    /// Queries the channel actors in batches and returns their current state. Channels that are in the list but were never opened are skipped.
    /// </summary>
    private static async Task<IReadOnlyList<TView>> QueryAllAsync<TView>(IActorRef region, IEnumerable<object> queries)
        where TView : class
    {
        var views = new List<TView>();
        foreach (var batch in queries.Chunk(MaxConcurrentQueries))
        {
            var replies = await Task.WhenAll(batch.Select(query => region.AskEntityAsync<TView>(query, ChannelLimits.AskTimeout)));
            views.AddRange(replies.Select(reply => reply.Value).OfType<TView>());
        }

        return views;
    }

    /// <summary>Loads the outgoing channels, so that the calls that the last stop interrupted are refunded. The message has no reply.</summary>
    internal sealed record WakePayers;

    /// <summary>Asks whether a channel is a stranger's closed credit channel, whose debt this list records.</summary>
    internal sealed record CanExpire(ChannelId ChannelId);

    /// <summary>Frees any credit that was reserved for a channel that never opened, or that an escrow now covers. The message has no reply.</summary>
    internal sealed record ReleaseReserved(ChannelId ChannelId) : IInternalMessage;
}
