using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Micropayments.Channels.Model;

/// <summary>
/// Simulates a payer, a payee, the network and the chain for the lifetime of one channel. Both sides run the production decision logic. Only signature
/// verification is replaced, by a cheap check that forged vouchers fail.
/// </summary>
internal sealed partial class World
{
    private const ulong Tokens = 10_000;
    private static readonly ByteString Good = ByteString.CopyFromUtf8("signed");

    private readonly Random _random;
    private readonly bool _onChain;
    private readonly bool _isBatch;
    private readonly ChannelId _channelId;
    private readonly ByteString _id;
    private readonly PayerId _payerId;
    private readonly EscrowModel _chain;
    private readonly List<Action> _network = [];
    private readonly List<PayeeChannelCommands.Accept> _sent = [];
    private readonly HashSet<string> _served = [];
    private readonly List<PayeeChannelCommands.Accept> _running = [];
    private readonly List<CallRefund> _refunds = [];
    private readonly Dictionary<string, bool> _resolvedByPayer = [];
    private readonly Side<PayerChannelState> _payer;
    private readonly Side<PayeeChannelState> _payee;
    private int _requests;
    private ulong _servedMicro;
    private bool _forced;

    public World(int seed)
    {
        _random = new Random(seed);
        _onChain = _random.Next(2) == 0;
        _isBatch = _onChain && _random.Next(2) == 0;
        var terms = _isBatch ? BatchTerms : ChannelPair.Terms;
        _id = ByteString.CopyFrom(ChannelIds.Compute(terms));
        _channelId = ChannelIds.ToId(_id.Span);
        _payerId = _onChain && !_isBatch ? ChannelIds.GetPayerId(terms.ChainId, terms.Payer.Span) : ChannelPair.PayerId;
        _chain = new EscrowModel(Tokens, terms.Payer.Memory, ChannelPair.PayeeTerms.Payee.Memory, ChannelPair.PayeeTerms.Token.Memory, _isBatch);
        _payer = new(new PayerChannelState(ChannelPair.Key) { Window = _random.Next(1, 9) }, (state, e) => state.Apply(e));
        _payee = new(new PayeeChannelState(_channelId, (_, _) => voucher => voucher.Signature.Equals(Good) && voucher.ChannelId.Equals(_id)), (state, e) =>
            state.Apply(e)
        );
        _payer.Commit(new PayerChannelEvents.Proposed(ChannelPair.Payee.PeerId.ToString(), terms, _onChain), () => { });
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
        switch (_random.Next(34))
        {
            case < 5:
                Pay();
                break;
            case < 10:
                Deliver();
                break;
            case 10 when _network.Count > 0:
                _network.RemoveAt(_random.Next(_network.Count));
                break;
            case 11 when _sent.Count > 0:
                var again = _sent[_random.Next(_sent.Count)];
                _network.Add(() => Accept(again));
                break;
            case 12:
                AskAll();
                break;
            case 13:
                _payer.Crash();
                _network.Clear();
                Open();
                AskAll();
                break;
            case 14:
                CrashPayee();
                break;
            case 15 or 16:
                _payer.Write();
                break;
            case 17 or 18:
                _payee.Write();
                break;
            case 19:
                Forge();
                break;
            case 20:
                TakeEarly();
                break;
            case 21 when _random.Next(3) == 0:
                TopUp();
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
                _network.Add(() => ApplyRefund(refund));
                break;
            case 27:
                QueryRefunds();
                break;
            case 28:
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
                Open();
                break;
        }
    }

    private void Pay()
    {
        var price = (ulong)_random.Next(1, 200);
        if (!Payer.IsOpen || Payer.Decide(ChannelPair.Pay($"r{_requests++}", price)) is not PayDecision.Issue issue)
        {
            return;
        }

        _payer.Commit(issue.Event, () =>
        {
            var accept = new PayeeChannelCommands.Accept(
                _channelId,
                _payerId,
                issue.Event.RequestId,
                Signed(issue.Event.CumulativeMicro),
                Amount.MicroUsdc(price)
            );
            _sent.Add(accept);
            _network.Add(() => Accept(accept));
        });
    }

    private void Deliver()
    {
        if (_network.Count > 0)
        {
            var index = _random.Next(_network.Count);
            var message = _network[index];
            _network.RemoveAt(index);
            message();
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

            _network.Add(() => Report(accept.RequestId, decision.Reply is VoucherAccepted));
        });
    }

    private void Report(string requestId, bool accepted)
    {
        // A refusal may refer to an older duplicate of the call, so only the payee's status can resolve the payment as refused.
        if (accepted && Payer.Resolve(requestId, accepted: true) is { } resolved)
        {
            _resolvedByPayer[requestId] = true;
            _payer.CommitLater(resolved);
        }
    }

    private void Serve(string requestId, ulong priceMicro)
    {
        Assert.True(_served.Add(requestId), $"{requestId} was served twice for one payment");
        _servedMicro += priceMicro;
    }

    private void AskAll()
    {
        foreach (var requestId in Payer.InFlight.Keys)
        {
            _network.Add(() => Ask(requestId));
        }
    }

    private void Ask(string requestId)
    {
        var decision = Payee.Decide(new PayeeChannelCommands.Resolve(_channelId, _payerId, requestId));
        if (decision.Reply is PayeeChannelView view)
        {
            _payee.Commit(decision.Event, () => _network.Add(() => OnStatus(requestId, Standing(view))));
        }
    }

    private void OnStatus(string requestId, ChannelStanding standing)
    {
        if (Payer.Resolve(requestId, standing) is { } resolved)
        {
            Assert.Equal(0UL, resolved.HeldMicro);
            _payer.Commit(resolved, () => _resolvedByPayer[requestId] = resolved.Accepted);
        }

        if (!standing.RequestRefund.IsEmpty)
        {
            ApplyRefund(CallRefund.Parser.ParseFrom(standing.RequestRefund));
        }
    }

    /// <summary>Ends a running call, which is either served, or fails and is refunded.</summary>
    private void EndRun()
    {
        if (_running.Count == 0)
        {
            return;
        }

        var ended = _running[_random.Next(_running.Count)];
        _running.Remove(ended);
        if (_random.Next(2) == 0)
        {
            _payee.CommitLater(Payee.Decide(new PayeeChannelCommands.Delivered(ended.ChannelId, ended.RequestId)).Event);
            return;
        }

        _servedMicro -= ended.Price.MicroUnits;
        var refund = new CallRefund
        {
            ChannelId = _id,
            RequestId = ended.RequestId,
            AmountMicro = ended.Price.MicroUnits,
            Currency = "USDC",
        };
        var decision = Payee.Decide(new PayeeChannelCommands.Refund(ended.ChannelId, _payerId, ended.RequestId, ended.Price, refund.ToByteArray()));
        _payee.Commit(decision.Event, () =>
        {
            if (decision.Reply is CallRefunded)
            {
                _refunds.Add(refund);
                _network.Add(() => ApplyRefund(refund));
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

    private void ApplyRefund(CallRefund refund) => _payer.Commit(Payer.Decide(refund, refund.ToByteString(), null), () => { });

    /// <summary>Queries the payee for refunds, as sessions do for calls with an unknown outcome.</summary>
    private void QueryRefunds()
    {
        foreach (var requestId in _resolvedByPayer.Keys.Where(Payer.MayBeRefunded).ToList())
        {
            _network.Add(() => Ask(requestId));
        }
    }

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

    private static ChannelStanding Standing(PayeeChannelView view) => ChannelRpc.ToStanding(view);
}
