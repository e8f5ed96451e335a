using Akka.Actor;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>Increases the deposit.</content>
internal sealed partial class PayerChannelActor
{
    private readonly List<IActorRef> _topUpWaiters = [];
    private bool _isCallingTopUp;

    private void RegisterTopUpHandlers()
    {
        Command(AfterReconciliation<PayerChannelCommands.TopUp>(TopUp));
        Command<TopUpReplied>(OnTopUp);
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
            CommitAndReply(null, State.ToView());
        }
        else
        {
            var sender = Sender;
            _topUpWaiters.Add(sender);
            Commit(begun, ResumeTopUp, refused =>
            {
                _topUpWaiters.Remove(sender);
                sender.Tell(refused);
            });
        }
    }

    private void ResumeTopUp()
    {
        if (State is { ToppingUpMicro: > 0, Terms: { } terms } && !_isCallingTopUp)
        {
            _isCallingTopUp = true;
            var id = ChannelIds.ToId(ChannelIds.Compute(terms));
            CallTopUpAsync(State.Payee, terms, State)
                .PipeTo(Self, success: response => response with { ChannelId = id }, failure: e => new TopUpReplied(null, e.Message) { ChannelId = id });
        }
    }

    private async Task<TopUpReplied> CallTopUpAsync(string payee, ChannelTerms terms, PayerChannelState state)
    {
        if (state.Funded && await DepositAsync(terms, payee, state.DepositMicro, state.ToppingUpMicro).ConfigureAwait(false) is { Refusal: { } refusal } result)
        {
            return result.IsFailed
                ? new TopUpReplied(new ChannelReply { RefusedCode = refusal.Code, RefusedMessage = refusal.Message }, null)
                : new TopUpReplied(null, refusal.Message);
        }

        var (reply, failure) = await _payer.Payees.TopUpAsync(payee, ChannelIds.Compute(terms), state.ToppingUpMicro).ConfigureAwait(false);

        // The escrow deposit is authoritative. If the payee has not seen it yet, retry instead of treating the reply as a refusal.
        return state.Funded && !(reply is { Standing: { } standing } && standing.DepositMicro >= state.ToppingUpMicro)
            ? new TopUpReplied(null, failure ?? reply?.RefusedMessage)
            : new TopUpReplied(reply, failure);
    }

    private void OnTopUp(TopUpReplied response)
    {
        _isCallingTopUp = false;
        ChannelFaults.Hit(ChannelFaults.PayerTopUpAnswered);
        if (State.ToppingUpMicro > 0 && !State.IsOpenChannel(response.ChannelId))
        {
            // Reconciliation replaced the channel, and the pending top-up now applies to the new channel.
            ResumeTopUp();
            return;
        }

        if (State.ToppingUpMicro == 0)
        {
            // Reconciliation completed the top-up in the meantime.
            ReplyToAll(_topUpWaiters, State.ToView());
            CompleteAutoTopUp(State.ToView());
            return;
        }

        if (response.Reply is null)
        {
            // The payee may have applied the top-up, so retry until the payee confirms or rejects it.
            var unreachable = new Refusal(
                ErrorCodes.PeerUnreachable,
                $"Could not reach the payee to increase the deposit. The request will be retried automatically. {response.Failure}"
            );
            ReplyToAll(_topUpWaiters, unreachable);
            CompleteAutoTopUp(unreachable);
            ScheduleRetry(new RetryTopUp());
            return;
        }

        _retryAfter = TimeSpan.Zero;
        var raised = response.Reply.Standing is { Known: true } standing && standing.DepositMicro >= State.ToppingUpMicro;
        var refusal = new Refusal(ErrorCodes.ChannelRefused, $"The payee refused to increase the deposit: {Truncate(response.Reply.RefusedMessage)}");
        Commit(
            new PayerChannelEvents.TopUpEnded(raised ? State.ToppingUpMicro : State.DepositMicro),
            () =>
            {
                ReplyToAll(_topUpWaiters, raised ? State.ToView() : refusal);
                CompleteAutoTopUp(raised ? State.ToView() : refusal);
                ProcessQueue();
            },
            failed =>
            {
                ReplyToAll(_topUpWaiters, failed);
                CompleteAutoTopUp(failed);
            }
        );
    }

    private sealed record TopUpReplied(ChannelReply? Reply, string? Failure)
    {
        public ChannelId? ChannelId { get; init; }
    }

    private sealed record RetryTopUp : INotInfluenceReceiveTimeout;
}
