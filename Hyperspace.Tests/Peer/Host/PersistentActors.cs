using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Fetch;
using Hyperspace.Actors.Micropayments.Wallet;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Retention;
using Hyperspace.Contracts.Chain;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.Engine;
using Hyperspace.Tests.Micropayments.Channels;

namespace Hyperspace.Tests.Host;

/// <summary>Commands that make each persistent actor of a peer write. The integer argument makes each write distinct.</summary>
internal sealed class PersistentActors(IReadOnlyActorRegistry registry, ActorSystem system, PeerIdentity identity, PeerIdentity payee, PeerOptions options)
{
    private const ulong DepositMicro = 1_000;
    private static readonly TimeSpan Timeout = HangGuard.Timeout;

    // The worker for this task type is offline, so the task waits.
    private static readonly TaskRequest Task = new("\"something\"", "waiting", null, null, null, TimeSpan.FromHours(1));
    private readonly Micropayments.Charge.Payer _buyer = new();
    private PayeeChannelCommands.Open _earning = null!;

    private string Payee => payee.PeerId.ToString();

    /// <summary>The writes, by description. Each write reaches at least one actor, and together they cover every actor.</summary>
    public IReadOnlyDictionary<string, Func<int, Task<object>>> Writes =>
        new Dictionary<string, Func<int, Task<object>>>
        {
            ["a tool"] = n => AskAsync<ActorKeys.Tools>(new ToolCommands.RegisterCapability("skill", $"skill-{n}", "Does something.", [])),
            ["a rating"] = n => AskAsync<ActorKeys.Reputation>(new ReputationCommands.Rate(Payee, null, null, n % 2 == 0 ? 1 : -1)),
            ["a circle"] = n => AskAsync<ActorKeys.Circles>(new CircleCommands.Create($"circle-{n}")),
            ["a task"] = n => AskAsync<ActorKeys.Tasks>(new TaskCommands.Run(new TaskId($"task-{n}"), Task)),
            ["the end of a task"] = n => AskAsync<ActorKeys.Tasks>(new TaskCommands.Cancel(new TaskId($"waiting-{n}"))),
            ["a vote"] = n => AskAsync<ActorKeys.Matrix>(new MatrixCommands.Feedback($"{Payee}/tool-{n}", "something", 1)),
            ["a session"] = n => AskAsync<ActorKeys.Sessions>(new SessionCommands.Begin(new SessionId($"session-{n}"), null, Amount.MicroUsdc(100), null)),
            ["a followed task type"] = n => AskAsync<ActorKeys.Learning>(new TrajectoryCommands.Follow($"task-{n}")),
            ["an insight"] = n => AskAsync<ActorKeys.Learning>(new TrajectoryCommands.Reflect("insights", null, [$"Insight number {n} is this one."])),
            ["a token transfer"] = n =>
                AskAsync<ActorKeys.TokenTransfers>(
                    new TokenTransferActor.Prepared(new(new($"send-{n}", 1, "0x01", (ulong)n), "0x02", Currency.Usdc, "0x03", 0, 0), null, IsManual: true)
                ),
            ["a payment"] = n => AskAsync<ActorKeys.PayerChannels>(Pay($"payment-{n}")),
            ["a voucher"] = n => AskAsync<ActorKeys.PayeeChannels>(Voucher(n)),
            ["a scoped token"] = n =>
                AskAsync<ActorKeys.Tokens>(
                    new ScopedTokenCommand.Create(
                        new ScopedToken($"key-{n}", Amount.MicroUsdc(1), DateTimeOffset.UnixEpoch)
                        {
                            SecretHash = Google.Protobuf.ByteString.CopyFromUtf8($"{n}-secret-hash"),
                        }
                    )
                ),
            ["a round"] = _ => AskAsync<ActorKeys.Ledger>(new LedgerCommands.CloseRound()),
            ["a channel"] = n => AskAsync<ActorKeys.Channels>(new ChannelListCommands.AddPayer(new ChannelKey(Payee, Currency.Parse($"C{n}")))),
            ["a quota lease"] = _ => AskAsync<ActorKeys.Quotas>(new QuotaCommands.Lease(QuotaKind.StrangerCalls, 1, 1)),
            ["a charge"] = n => AskAsync<ActorKeys.Charges>(Charge(n)),
            ["a payer of charges"] = n => AskAsync<ActorKeys.ChargedPayers>(new ChargedPayerCommands.Add(new PayerKey($"payer-{n}"))),
            ["a paid fetch"] = n => AskAsync<ActorKeys.Fetches>(new PersistFetchEvent(Authorized(n))),
            ["a retention sweep"] = _ => AskAsync<RetentionActor>(new RetentionActor.Sweep()),
            ["a transaction"] = n =>
                AskAsync<ActorKeys.Chain>(new ChainCommands.Submit($"intent-{n}", options.Chains[0].ChainId, "0x" + new string('1', 40), "0x")),
        };

    /// <summary>Opens the outgoing channels as if the payees had accepted them, and opens one incoming channel.</summary>
    public async Task PrepareAsync()
    {
        await OpenAsync(Payee, payee);

        var own = AcceptedPaymentTerms.GetAllTerms(identity, options)[^1];
        var pay = new PayerChannelCommands.Pay(new ChannelKey(identity.PeerId.ToString(), Currency.Usdc), "r", Amount.MicroUsdc(1), own, identity.Binding);
        var terms = PayerChannelState.Propose(pay, ChannelPair.Payer.Wallet.Address.Span, new byte[32], DepositMicro).Terms;
        _earning = new PayeeChannelCommands.Open(ChannelIds.ToId(ChannelIds.Compute(terms)), ChannelPair.PayerId, terms, ChannelPair.Payer.Binding);
        Assert.IsType<PayeeChannelView>(await AskAsync<ActorKeys.PayeeChannels>(_earning));
        Assert.IsType<VoucherAccepted>(await AskAsync<ActorKeys.PayeeChannels>(Voucher(0)));

        var waited = new ToolDefinition("task.waiting", "", ["agent", "task.waiting"], """{"properties":{"message":{}}}""", Amount.MicroUsdc(0));
        Assert.IsType<ToolRegistered>(
            await AskAsync<ActorKeys.Tools>(new ToolCommands.Register(waited, new ToolProvider("agent", """{"taskType":"waiting"}""")))
        );
        for (var n = 1; n <= 4; n++)
        {
            Assert.IsType<TaskView>(await AskAsync<ActorKeys.Tasks>(new TaskCommands.Run(new TaskId($"waiting-{n}"), Task)));
        }

        // A payer's first charge is preceded by a write to the payer list.
        Assert.IsType<ChargeAccepted>(await AskAsync<ActorKeys.Charges>(Charge(0)));
    }

    private async Task<ChannelId> OpenAsync(string peerId, PeerIdentity with)
    {
        var (key, terms) = (new ChannelKey(peerId, Currency.Usdc), TermsOf(with));
        var open = new PayerChannelCommands.Open(key, Amount.MicroUsdc(DepositMicro), terms.ChainId);
        var (proposed, refusal) = new PayerChannelState(key).Decide(open, terms, with.Binding, identity.Wallet.Address.Span, new byte[32]);
        Assert.Null(refusal);
        var writer = system.ActorOf(Props.Create(() => new JournalWriter("payer-channel-" + key)));
        Assert.Equal("written", await writer.Ask<string>(new object[] { proposed!, new PayerChannelEvents.Confirmed() }, Timeout));
        await writer.GracefulStop(Timeout);
        Assert.IsType<ChannelListed>(await AskAsync<ActorKeys.Channels>(new ChannelListCommands.AddPayer(key)));
        return ChannelIds.ToId(ChannelIds.Compute(proposed!.Terms));
    }

    private PaymentTerms TermsOf(PeerIdentity paid) => AcceptedPaymentTerms.GetTerms(paid, options);

    private PayerChannelCommands.Pay Pay(string request) =>
        new(new ChannelKey(Payee, Currency.Usdc), request, Amount.MicroUsdc(1), TermsOf(payee), payee.Binding);

    private PayeeChannelCommands.Accept Voucher(int n) =>
        new(
            _earning.ChannelId,
            _earning.PayerPeerId,
            $"request-{n}",
            new VoucherSigner(ChannelPair.Payer.Wallet).Sign(_earning.Terms, (ulong)n + 1),
            Amount.MicroUsdc(1)
        );

    private ChargeCommands.Accept Charge(int n) =>
        new(_buyer.Key, _buyer.Authorization(n, 10, DateTimeOffset.UtcNow), $"charge-{n}", null, Amount.MicroUsdc(1_000_000));

    private FetchEvents.Authorized Authorized(int n) =>
        new(
            $"fetch-{n}",
            1,
            "fingerprint",
            new SessionId("session"),
            $"reservation-{n}",
            "https://example.com/",
            "mpp",
            options.Chains[0].ChainId,
            new byte[20],
            identity.Wallet.Address.ToArray(),
            new byte[20],
            1,
            "USDC",
            Keccak256.Hash(BitConverter.GetBytes(n)),
            (ulong)DateTimeOffset.UtcNow.AddHours(1).ToUnixTimeSeconds(),
            "Authorization",
            "Payment …",
            DateTimeOffset.UtcNow.ToUnixTimeMilliseconds()
        );

    private Task<object> AskAsync<TKey>(object message) => registry.Get<TKey>().Ask<object>(message, Timeout);
}
