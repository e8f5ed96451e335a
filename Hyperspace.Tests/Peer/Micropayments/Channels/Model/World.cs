using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Micropayments.Channels.Model;

/// <summary>
/// Simulates a payer, a payee, the network and the chain for the lifetime of one channel. The payer is the production state machine,
/// and the payee runs the production decisions. Only signature
/// verification is replaced, by a cheap check that forged vouchers fail.
/// </summary>
internal sealed partial class World
{
    private const ulong Tokens = 10_000;
    private static readonly ByteString Good = ByteString.CopyFromUtf8("signed");

    private static readonly Refusal Lost = new(ErrorCodes.PeerUnreachable, "lost");

    private static readonly ChannelTerms BatchTerms = new(ChannelPair.Terms)
    {
        Domain = (uint)ChannelDomain.Batch,
        Receiver = ChannelPair.Terms.Payee,
        AuthorizedSigner = ChannelPair.Terms.Payer,
        WithdrawDelaySeconds = 900,
    };

    private readonly Random _random;
    private readonly bool _onChain;
    private readonly bool _isBatch;
    private readonly ChannelId _channelId;
    private readonly ByteString _id;
    private readonly PayerId _payerId = ChannelPair.PayerId;
    private readonly EscrowModel _chain;
    private readonly ChannelTerms _terms;
    private readonly List<(Action Deliver, Action? Lose)> _network = [];
    private readonly List<PayeeChannelCommands.Accept> _sent = [];
    private readonly HashSet<string> _served = [];
    private readonly List<PayeeChannelCommands.Accept> _running = [];
    private readonly List<CallRefund> _refunds = [];
    private readonly SimulatedPayer _payer;
    private readonly Side<PayeeChannelState> _payee;
    private int _requests;
    private ulong _servedMicro;
    private bool _forced;
    private bool _isCalm;
    private bool _hasVanished;

    public World(int seed)
    {
        _random = new Random(seed);
        _onChain = _random.Next(2) == 0;
        _isBatch = _onChain && _random.Next(2) == 0;
        var terms = _terms = _isBatch ? BatchTerms : ChannelPair.Terms;
        _id = ByteString.CopyFrom(ChannelIds.Compute(terms));
        _channelId = ChannelIds.ToId(_id.Span);
        _chain = new EscrowModel(Tokens, terms.Payer.Memory, ChannelPair.PayeeTerms.Payee.Memory, ChannelPair.PayeeTerms.Token.Memory, _isBatch);
        _payee = new(new PayeeChannelState(_channelId, (_, _) => voucher => voucher.Signature.Equals(Good) && voucher.ChannelId.Equals(_id)), (state, e) =>
            state.Apply(e)
        );

        // Proposing verifies a real identity binding, which is slow, so most histories start after it.
        var first = new PayerChannelState(ChannelPair.Key) { Window = _random.Next(1, 9) };
        var proposed = first.Apply(new PayerChannelEvents.Proposed(first.Payee, terms, _onChain, _onChain ? 1UL : 0));
        var (isNew, isOnCredit) = (_random.Next(8) == 0, !_onChain || _random.Next(2) == 0);
        if (!isNew && isOnCredit)
        {
            proposed = proposed.Apply(_onChain ? proposed.DecideStartOnCredit() : new PayerChannelEvents.Confirmed());
            Open(isFunded: false);
            _payee.Write();
        }

        _payer = new(isNew ? first : proposed, _onChain, Signed, Execute);
        _payer.Restart();
        if (isNew)
        {
            Pay();
        }
    }

    private PayerChannelState Payer => _payer.State;

    private PayeeChannelState Payee => _payee.State;

    public void Run(int steps)
    {
        for (var i = 0; i < steps; i++)
        {
            Step();
            Check();
        }

        if (_onChain && _random.Next(3) == 0)
        {
            ReclaimFromVanishedPayee();
            return;
        }

        Quiesce();
        Check();
        CheckEnd();
    }

    private void Step()
    {
        switch (_random.Next(56))
        {
            case < 5 when Payer.IsOpen:
                Pay();
                break;
            case < 10 or >= 42:
                Deliver();
                break;
            case 10 when _network.Count > 0:
                Deliver(isLost: true);
                break;
            case 11 when _sent.Count > 0:
                var again = _sent[_random.Next(_sent.Count)];
                Post(() => Accept(again));
                break;
            case 12:
                AskAll();
                break;
            case 13:
                _payer.Restart(completesWrite: _random.Next(2) == 0);
                break;
            case 14:
                CrashPayee();
                break;
            case 15 or 16 or 34 or 35 or 36 or 37:
                _payer.Write();
                break;
            case 17 or 18 or 38 or 39:
                _payee.Write();
                break;
            case 19:
                Forge();
                break;
            case 20:
                TakeEarly();
                break;
            case 21 when _random.Next(3) == 0:
                _payer.Send(new PayerChannelCommands.TopUp(ChannelPair.Key, Payer.DepositMicro + (ulong)_random.Next(1, 300)));
                break;
            case 22 when _random.Next(6) == 0:
                Close();
                break;
            case 23 when _onChain:
                Chain();
                break;
            case 24 or 25:
                EndRun();
                break;
            case 26 when _refunds.Count > 0:
                var refund = _refunds[_random.Next(_refunds.Count)];
                Post(() => ApplyRefund(refund));
                break;
            case 27:
                QueryRefunds();
                break;
            case 28 when Payer.IsOpen:
                BeginStream();
                break;
            case 29:
                Raise();
                break;
            case 30 or 31 or 32:
                Meter();
                break;
            case 33:
                EndStream();
                break;
            default:
                _payer.Wait(TimeSpan.FromSeconds(_random.NextDouble() * 8));
                break;
        }
    }

    private void Pay() => _payer.Send(ChannelPair.Pay($"r{_requests++}", (ulong)_random.Next(1, 200)) with { CanCarryOpening = _random.Next(2) == 0 }, reply =>
        {
            if (reply is VoucherSigned signed)
            {
                var accept = new PayeeChannelCommands.Accept(_channelId, _payerId, signed.RequestId, signed.Voucher, signed.Price) { IsForToolRun = true };
                _sent.Add(accept);
                Post(() =>
                {
                    OpenWith(signed.Opening);
                    Accept(accept);
                });
            }
        });

    private void Post(Action deliver, Action? lose = null) => _network.Add((deliver, lose));

    private void Deliver(bool isLost = false)
    {
        if (_network.Count > 0)
        {
            var index = _random.Next(_network.Count);
            var message = _network[index];
            _network.RemoveAt(index);
            (isLost ? message.Lose : message.Deliver)?.Invoke();
        }
    }

    private void Accept(PayeeChannelCommands.Accept accept)
    {
        var decision = Payee.Decide(accept);
        _payee.Commit(decision.Event, () =>
        {
            if (decision.Reply is VoucherAccepted { IsDuplicate: false })
            {
                Serve(accept.RequestId, accept.Price.MicroUnits);
                _running.Add(accept);
            }

            Post(() => Report(accept.RequestId, decision.Reply is VoucherAccepted));
        });
    }

    private void Report(string requestId, bool accepted)
    {
        // A refusal may refer to an older duplicate of the call, so only the payee's status can resolve the payment as refused.
        _payer.Send(new PayerChannelCommands.ReportOutcome(ChannelPair.Key, requestId, accepted ? PaymentOutcome.Accepted : PaymentOutcome.Unknown));
    }

    private void Serve(string requestId, ulong priceMicro)
    {
        Assert.True(_served.Add(requestId), $"{requestId} was served twice for one payment");
        _servedMicro += priceMicro;
    }

    private void AskAll() => Payer.InFlight.Keys.Order().ToList().ForEach(Ask);

    private void Ask(string requestId) => _payer.Send(new PayerChannelCommands.Resolve(ChannelPair.Key, requestId));

    /// <summary>Ends a running call, which is served or fails. It is refunded if it fails, or if the payer claims that its result was lost.</summary>
    private void EndRun()
    {
        if (_running.Count == 0)
        {
            return;
        }

        var ended = _running[_random.Next(_running.Count)];
        _running.Remove(ended);
        var isAbandoned = _random.Next(3) == 0;
        if (_random.Next(2) == 0)
        {
            _payee.CommitLater(Payee.Decide(new PayeeChannelCommands.Delivered(ended.ChannelId, ended.RequestId)).Event);
            if (!isAbandoned)
            {
                return;
            }
        }

        _servedMicro -= ended.Price.MicroUnits;
        var refund = new CallRefund
        {
            ChannelId = _id,
            RequestId = ended.RequestId,
            AmountMicro = ended.Price.MicroUnits,
            Currency = "USDC",
        };
        var decision = Payee.Decide(
            new PayeeChannelCommands.Refund(ended.ChannelId, _payerId, ended.RequestId, ended.Price, refund.ToByteArray()) { IsAbandoned = isAbandoned }
        );
        _payee.Commit(decision.Event, () =>
        {
            if (decision.Reply is CallRefunded)
            {
                _refunds.Add(refund);
                Post(() => ApplyRefund(refund));
            }
        });
    }

    /// <summary>Crashes the payee. Running calls are lost, and their cost stays spent.</summary>
    private void CrashPayee()
    {
        _payee.Crash();
        _running.Clear();
        _streams.Clear();
    }

    private void ApplyRefund(CallRefund refund) => _payer.Send(new PayerChannelCommands.ApplyRefund(ChannelPair.Key, refund.RequestId, refund.ToByteArray()));

    /// <summary>Queries the payee for refunds, as sessions do for calls with an unknown outcome.</summary>
    private void QueryRefunds() => Payer.Requests.OldestFirst.Select(r => r.Key).Where(Payer.MayBeRefunded).ToList().ForEach(Ask);

    /// <summary>Asserts that vouchers that the payer did not sign, or that another peer sends, change nothing.</summary>
    private void Forge()
    {
        var voucher = new Voucher { ChannelId = _id, CumulativeMicro = (ulong)_random.Next(0, 3_000) };
        Assert.Null(Payee.Decide(new PayeeChannelCommands.Accept(_channelId, _payerId, $"f{_requests++}", voucher, Amount.MicroUsdc(1))).Event);
        Assert.Null(Payee.Decide(new PayeeChannelCommands.AddToBalance(_channelId, new("someone else"), Signed(1))).Event);
        Assert.Null(Payee.Decide(new PayeeChannelCommands.Close(_channelId, _payerId, voucher), new("payee")).Event);
    }

    private Voucher Signed(ulong cumulativeMicro) =>
        new()
        {
            ChannelId = _id,
            CumulativeMicro = cumulativeMicro,
            Signature = Good,
        };

    private ChannelStanding Standing(object reply) => reply is PayeeChannelView view ? ChannelRpc.ToStanding(view) : new() { ChannelId = _id };
}
