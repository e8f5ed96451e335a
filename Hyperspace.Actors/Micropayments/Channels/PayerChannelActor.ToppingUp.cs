using Akka.Actor;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>Increases the deposit.</content>
internal sealed partial class PayerChannelActor
{
    private readonly List<IActorRef> _toppers = [];
    private bool _isCallingTopUp;

    private void CommandsOfToppingUp()
    {
        Command(OnceReconciled<PayerChannelCommands.TopUp>(TopUp));
        Command<TopUpAnswered>(OnTopUp);
        Command<RetryTopUp>(_ => ResumeTopUp());
    }

    private void TopUp(PayerChannelCommands.TopUp topUp)
    {
        var (begun, refusal) = State.Decide(topUp);
        if (refusal is not null)
        {
            Sender.Tell(refusal);
        }
        else if (begun is null && State.ToppingUpMicro == 0)
        {
            CommitAndTell(null, State.View());
        }
        else
        {
            var sender = Sender;
            _toppers.Add(sender);
            Commit(begun, ResumeTopUp, refused =>
            {
                _toppers.Remove(sender);
                sender.Tell(refused);
            });
        }
    }

    private void ResumeTopUp()
    {
        if (State is { ToppingUpMicro: > 0, Terms: { } terms } && !_isCallingTopUp)
        {
            _isCallingTopUp = true;
            var id = ChannelIds.ToId(ChannelIds.Of(terms));
            CallTopUpAsync(State.Payee, terms, State)
                .PipeTo(Self, success: answer => answer with { ChannelId = id }, failure: e => new TopUpAnswered(null, e.Message) { ChannelId = id });
        }
    }

    private async Task<TopUpAnswered> CallTopUpAsync(string payee, ChannelTerms terms, PayerChannelState state)
    {
        if (state.Funded && await _payer.Escrow.TopUpAsync(terms, state.DepositMicro, state.ToppingUpMicro).ConfigureAwait(false) is { } refusal)
        {
            return EscrowTransactions.IsFinal(refusal)
                ? new TopUpAnswered(new ChannelReply { RefusedCode = refusal.Code, RefusedMessage = refusal.Message }, null)
                : new TopUpAnswered(null, refusal.Message);
        }

        var (reply, failure) = await _payer.Payees.TopUpAsync(payee, ChannelIds.Of(terms), state.ToppingUpMicro).ConfigureAwait(false);

        // The escrow deposit is authoritative. If the payee has not seen it yet, retry instead of treating the reply as a refusal.
        return state.Funded && !(reply is { Standing: { } standing } && standing.DepositMicro >= state.ToppingUpMicro)
            ? new TopUpAnswered(null, failure ?? reply?.RefusedMessage)
            : new TopUpAnswered(reply, failure);
    }

    private void OnTopUp(TopUpAnswered answered)
    {
        _isCallingTopUp = false;
        ChannelFaults.Hit(ChannelFaults.PayerTopUpAnswered);
        if (State.ToppingUpMicro > 0 && !State.Is(answered.ChannelId))
        {
            // Reconciliation replaced the channel, and the pending top-up now applies to the new channel.
            ResumeTopUp();
            return;
        }

        if (State.ToppingUpMicro == 0)
        {
            // Reconciliation completed the top-up in the meantime.
            TellAll(_toppers, State.View());
            Raised(State.View());
            return;
        }

        if (answered.Reply is null)
        {
            // The payee may have applied the top-up, so retry until the payee confirms or rejects it.
            var unreachable = new Refusal(
                ErrorCodes.PeerUnreachable,
                $"Could not reach the payee to increase the deposit. The request will be retried automatically. {answered.Failure}"
            );
            TellAll(_toppers, unreachable);
            Raised(unreachable);
            Retry(new RetryTopUp());
            return;
        }

        _retryAfter = TimeSpan.Zero;
        var raised = answered.Reply.Standing is { Known: true } standing && standing.DepositMicro >= State.ToppingUpMicro;
        var refusal = new Refusal(ErrorCodes.ChannelRefused, $"The payee refused to increase the deposit: {Cut(answered.Reply.RefusedMessage)}");
        Commit(
            new PayerChannelEvents.TopUpEnded(raised ? State.ToppingUpMicro : State.DepositMicro),
            () =>
            {
                TellAll(_toppers, raised ? State.View() : refusal);
                Raised(raised ? State.View() : refusal);
                Next();
            },
            failed =>
            {
                TellAll(_toppers, failed);
                Raised(failed);
            }
        );
    }

    private sealed record TopUpAnswered(ChannelReply? Reply, string? Failure)
    {
        public ChannelId? ChannelId { get; init; }
    }

    private sealed record RetryTopUp : INotInfluenceReceiveTimeout;
}
