using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Persistence.Journal;
using Hyperspace.Actors.Replication;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// Tracks all of this peer's payment channels. The actor is the only entity in its shard region. It takes no snapshots, because each channel is an entry in its
/// journal and <see cref="ChannelLimits.MaxChannels"/> bounds the journal's size.
/// </summary>
internal sealed partial class ChannelListActor : JournaledActor
{
    /// <summary>The entity ID of the single channel list.</summary>
    public const string EntityId = "channels";

    private const int ChannelsAskedAtOnce = 64;
    private readonly IReadOnlyActorRegistry _registry;
    private readonly ulong _limitMicro;

    // Not persisted: a restart resets each payer's refund quota.
    private readonly AuthorRateLimiter _refunds = new(ChannelLimits.RefundsPerWindow, ChannelLimits.RefundWindow, ChannelLimits.MaxChannels);
    private ChannelListState _state = new();

    public ChannelListActor(IReadOnlyActorRegistry registry, PeerOptions options, TimeProvider time)
        : base("channel-list", Journals.Payments)
    {
        (_registry, _limitMicro) = (registry, options.MaxCreditMicro);
        Recover<ChannelListEvents.PayerListed>(e => _state = _state.Apply(e));
        Recover<ChannelListEvents.PayeeAdmitted>(e => _state = _state.Apply(e));
        Recover<ChannelListEvents.PayeeReleased>(e => _state = _state.Apply(e));
        Recover<ChannelListEvents.CreditLimited>(e => _state = _state.Apply(e));
        Recover<ChannelListEvents.MoneyMoved>(e => _state = _state.Apply(e));
        Command<ChannelListCommands.AddPayer>(list => Answer(_state.Decide(list), list.ChannelKey.ToString()));
        Command<ChannelListCommands.AdmitPayee>(Admit);
        Command<ChannelListCommands.ReleasePayee>(release => Answer((_state.Decide(release), null), release.ChannelId.Value));
        Command<ChannelListCommands.AdmitRefund>(admit =>
            Sender.Tell(
                _refunds.Allows(admit.PayerId, time.GetUtcNow())
                    ? new ChannelListed(admit.PayerId)
                    : new Refusal(
                        ErrorCodes.RateLimited,
                        $"Refund limit reached: {ChannelLimits.RefundsPerWindow} failed calls were refunded today, and your spending on served calls "
                            + $"does not cover more refunds."
                    )
            )
        );
        Command<ChannelListCommands.GetByPayer>(get => Sender.Tell(new ChannelsOfPayer([.. _state.Of(get.PayerPeerId, get.Currency)])));
        Command<GetChannelTotals>(_ =>
            Totals(_state).PipeTo(Sender, Self, failure: e => new Refusal(ErrorCodes.Timeout, $"A channel did not respond: {e.Message} Try again."))
        );
        CommandsOfCredit();
        Command<StopEntity>(_ => Context.Stop(Self));
    }

    protected override object WriteFailedReply => JournalRefusals.Payments;

    private void Answer((object? Event, Refusal? Refusal) decision, string channel)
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

    private void Commit(object? happened, Action then)
    {
        if (happened is null)
        {
            then();
            return;
        }

        Persist(happened, written =>
        {
            _state = _state.Apply(written);
            then();
        });
    }

    private async Task<ChannelTotals> Totals(ChannelListState state)
    {
        var paying = await AskEach<PayerChannelHistory>(
            _registry.Get<ActorKeys.PayerChannels>(),
            state.PayerKeys.Select(key => new PayerChannelCommands.GetHistory(key))
        );
        var receiving = await AskEach<PayeeChannelView>(
            _registry.Get<ActorKeys.PayeeChannels>(),
            state.PayeeIds.Select(id => new PayeeChannelCommands.Get(id, null))
        );
        return new ChannelTotals(paying.SelectMany(history => history.Channels).ToList(), receiving);
    }

    /// <summary>
    /// Queries channels in batches and returns their views. A channel that was listed but never opened replies with a refusal and is skipped.
    /// </summary>
    private static async Task<IReadOnlyList<TView>> AskEach<TView>(IActorRef region, IEnumerable<object> questions)
    {
        var views = new List<TView>();
        foreach (var some in questions.Chunk(ChannelsAskedAtOnce))
        {
            var answers = await Task.WhenAll(some.Select(question => region.AskEntityAsync(question, ChannelLimits.AskTimeout)));
            views.AddRange(answers.OfType<TView>());
        }

        return views;
    }
}
