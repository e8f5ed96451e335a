using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.Micropayments.Channels;

namespace Hyperspace.Tests.Micropayments.Ledger;

/// <summary>A step in a simulated history of two peers that pay each other.</summary>
public enum Move
{
    Pay,
    PayLarge,
    Arrive,
    Lose,
    DeliverResponses,
    AskPayee,
    PayBack,
    ArriveBack,
    AskPayeeBack,
    OpenAnother,
    Close,
    Fail,
    DeliverRefunds,
    CloseReplaced,
}

/// <summary>
/// Simulates two peers that pay each other using the production channel states. Each peer has the journal that its actors would have written.
/// </summary>
internal sealed class TwoPeers
{
    private readonly Lane _there;
    private readonly Lane _back;

    public TwoPeers()
    {
        _there = new Lane(A, B);
        _back = new Lane(B, A);
    }

    public Peer A { get; } = new(ChannelPair.Payer);

    public Peer B { get; } = new(ChannelPair.Payee);

    public static TwoPeers After(IEnumerable<Move> moves)
    {
        var world = new TwoPeers();
        foreach (var move in moves)
        {
            world.Do(move);
        }

        return world;
    }

    public void Do(Move move)
    {
        switch (move)
        {
            case Move.Pay or Move.PayLarge:
                _there.Pay(move == Move.Pay ? 7UL : 300UL);
                break;
            case Move.Arrive:
                _there.Arrive();
                break;
            case Move.Lose:
                _there.Lose();
                break;
            case Move.DeliverResponses:
                _there.Respond();
                break;
            case Move.AskPayee:
                _there.AskPayee();
                break;
            case Move.PayBack:
                _back.Pay(11);
                break;
            case Move.ArriveBack:
                _back.Arrive();
                _back.Respond();
                break;
            case Move.AskPayeeBack:
                _back.AskPayee();
                break;
            case Move.OpenAnother:
                _there.OpenAnother();
                break;
            case Move.Close:
                _there.Close();
                break;
            case Move.Fail:
                _there.Fail();
                break;
            case Move.CloseReplaced:
                _there.CloseReplaced();
                break;
            case Move.DeliverRefunds:
                _there.DeliverRefunds();
                break;
        }
    }

    /// <summary>Resolves all in-flight payments with the payee and delivers pending responses and refunds.</summary>
    public void DeliverAll()
    {
        foreach (var lane in (Lane[])[_there, _back])
        {
            lane.AskPayee();
            lane.DeliverRefunds();
        }
    }

    /// <summary>A simulated peer and its journal.</summary>
    internal sealed class Peer(PeerIdentity identity)
    {
        public PeerIdentity Identity { get; } = identity;

        public string Id => Identity.PeerId.ToString();

        public PayerId PayerId => new(Id);

        public List<(string PersistenceId, object Event)> Journal { get; } = [];

        public Dictionary<ChannelKey, PayerChannelState> Paying { get; } = [];

        public Dictionary<ChannelId, PayeeChannelState> Receiving { get; } = [];
    }

    private sealed class Lane
    {
        private readonly Peer _payer;
        private readonly Peer _payee;
        private readonly PaymentTerms _terms;
        private readonly ChannelKey _key;
        private readonly List<PayeeChannelCommands.Accept> _network = [];
        private readonly List<(string RequestId, bool Accepted)> _responses = [];
        private readonly List<PayeeChannelCommands.Accept> _running = [];
        private readonly List<CallRefund> _refunds = [];
        private int _requests;
        private byte _salt;

        public Lane(Peer payer, Peer payee)
        {
            (_payer, _payee, _key) = (payer, payee, new ChannelKey(payee.Id, Currency.Usdc));
            _terms = AcceptedPaymentTerms.GetTerms(payee.Identity, new PeerOptions { DataDirectory = "", MaxCreditMicro = 5_000 });
            _payer.Paying[_key] = new PayerChannelState(_key) { Window = 4 };
            OpenAnother();
        }

        private PayerChannelState Payer => _payer.Paying[_key];

        private ChannelId ChannelId => ChannelIds.ToId(ChannelIds.Compute(Payer.Terms!));

        public void Pay(ulong priceMicro)
        {
            var pay = Request(priceMicro);
            if (Payer.Decide(pay) is not PayDecision.Issue issue)
            {
                return;
            }

            PersistEvent(issue.Event);
            var voucher = new VoucherSigner(_payer.Identity.Wallet).Sign(Payer.Terms!, issue.Event.CumulativeMicro);
            _network.Add(new PayeeChannelCommands.Accept(ChannelId, _payer.PayerId, pay.RequestId, voucher, pay.Price));
        }

        public void Arrive()
        {
            if (_network is [var accept, ..])
            {
                _network.RemoveAt(0);
                var decision = _payee.Receiving[accept.ChannelId].Decide(accept);
                PersistEvent(accept.ChannelId.Value, decision);
                _responses.Add((accept.RequestId, decision.Reply is VoucherAccepted));
                if (decision.Reply is VoucherAccepted)
                {
                    _running.Add(accept);
                }
            }
        }

        /// <summary>Fails and refunds the most recently paid call.</summary>
        public void Fail()
        {
            if (_running is [.., var failed])
            {
                _running.Remove(failed);
                var refund = new CallRefund
                {
                    ChannelId = failed.Voucher.ChannelId,
                    RequestId = failed.RequestId,
                    AmountMicro = failed.Price.MicroUnits,
                    Currency = "USDC",
                };
                var decision = _payee
                    .Receiving[failed.ChannelId]
                    .Decide(new PayeeChannelCommands.Refund(failed.ChannelId, _payer.PayerId, failed.RequestId, failed.Price, refund.ToByteArray()));
                PersistEvent(failed.ChannelId.Value, decision);
                if (decision.Reply is CallRefunded)
                {
                    _refunds.Add(refund);
                }
            }
        }

        public void DeliverRefunds()
        {
            Respond();
            foreach (var refund in _refunds)
            {
                if (Payer.Decide(refund, refund.ToByteString(), SessionId.FromNullable(refund.RequestId.Length % 2 == 0 ? "ses_1" : null)) is { } refunded)
                {
                    PersistEvent(refunded);
                }
            }
        }

        public void Lose()
        {
            if (_network.Count > 0)
            {
                _network.RemoveAt(_network.Count - 1);
            }
        }

        public void Respond()
        {
            foreach (var (requestId, accepted) in _responses)
            {
                if (Payer.Resolve(requestId, accepted) is { } resolved)
                {
                    PersistEvent(resolved);
                }
            }

            _responses.Clear();
        }

        /// <summary>Queries the payee for the outcome of every in-flight payment. The payee voids any payment that it has not received.</summary>
        public void AskPayee()
        {
            foreach (var requestId in Payer.InFlight.Keys.Order(StringComparer.Ordinal).ToList())
            {
                var decision = _payee.Receiving[ChannelId].Decide(new PayeeChannelCommands.Resolve(ChannelId, _payer.PayerId, requestId));
                PersistEvent(ChannelId.Value, decision);
                PersistEvent(Payer.Resolve(requestId, ((PayeeChannelView)decision.Reply).RequestPaid)!);
            }
        }

        public void OpenAnother()
        {
            if (!Payer.InFlight.IsEmpty || Payer.EarlierChannels.Count > 4)
            {
                return;
            }

            var salt = new byte[32];
            salt[0] = _salt++;
            PersistEvent(PayerChannelState.Propose(Request(1), _payer.Identity.Wallet.Address.Span, salt, 500));

            // The payee refuses every third channel.
            if (_salt % 3 == 0)
            {
                PersistEvent(new PayerChannelEvents.Withdrawn());
                return;
            }

            var state = new PayeeChannelState(ChannelId);
            _payee.Receiving[ChannelId] = state;
            PersistEvent(
                ChannelId.Value,
                state.Decide(new PayeeChannelCommands.Open(ChannelId, _payer.PayerId, Payer.Terms!, _payer.Identity.Binding), _terms, null)
            );
            PersistEvent(new PayerChannelEvents.Confirmed());
        }

        public void Close()
        {
            AskPayee();
            if (!Payer.IsOpen || Payer.AcceptedMicro == 0)
            {
                return;
            }

            var final = new VoucherSigner(_payer.Identity.Wallet).Sign(Payer.Terms!, Payer.AcceptedMicro);
            var decision = _payee.Receiving[ChannelId].Decide(new PayeeChannelCommands.Close(ChannelId, _payer.PayerId, final), _payee.PayerId);
            PersistEvent(ChannelId.Value, decision);
            var closed = (PayeeChannelView)decision.Reply;
            PersistEvent(new PayerChannelEvents.ClosingBegun());
            PersistEvent(new PayerChannelEvents.Closed(closed.Settled.MicroUnits, closed.Refunded.MicroUnits));
            OpenAnother();
        }

        public void CloseReplaced()
        {
            if (
                Payer.GetHistory().Channels.FirstOrDefault(c => c.Phase == ChannelPhase.Replaced) is { ChannelId: { } id }
                && Payer.FindReplaced(id) is { } replaced
            )
            {
                var final = new VoucherSigner(_payer.Identity.Wallet).Sign(replaced.Terms, replaced.GetFinalMicro(0, 0));
                var decision = _payee.Receiving[id].Decide(new PayeeChannelCommands.Close(id, _payer.PayerId, final), _payee.PayerId);
                PersistEvent(id.Value, decision);
                PersistEvent(PayerDepositRules.DecideClosed(replaced, ChannelRpc.ToStanding((PayeeChannelView)decision.Reply))!);
            }
        }

        private PayerChannelCommands.Pay Request(ulong priceMicro) =>
            new(
                _key,
                $"{_payer.Id[^4..]}-{_requests++}",
                Amount.MicroUsdc(priceMicro),
                _terms,
                _payee.Identity.Binding,
                SessionId.FromNullable(_requests % 2 == 0 ? "ses_1" : null)
            );

        private void PersistEvent(object evt)
        {
            _payer.Paying[_key] = Payer.Apply(evt);
            _payer.Journal.Add(("payer-channel-" + _key, evt));
        }

        private void PersistEvent(string channelId, PayeeDecision decision)
        {
            if (decision.Event is { } evt)
            {
                _payee.Receiving[new(channelId)] = _payee.Receiving[new(channelId)].Apply(evt);
                _payee.Journal.Add(("payee-channel-" + channelId, evt));
            }
        }
    }
}
