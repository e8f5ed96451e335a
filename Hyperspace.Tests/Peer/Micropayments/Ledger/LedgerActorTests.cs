using System.Threading.Channels;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Ledger;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Engine;
using Hyperspace.Tests.Identity;
using Hyperspace.Tests.Indexing;
using Hyperspace.Tests.Libp2p;
using Hyperspace.Tests.Micropayments.Channels;
using Hyperspace.Tests.Records;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Micropayments.Ledger;

/// <summary>Tests the ledger on the real engine and journal, with events from real channels.</summary>
public sealed class LedgerActorTests : IAsyncLifetime
{
    private readonly LoopbackNetwork _network = new();
    private readonly FakeTimeProvider _time = new(DateTimeOffset.UtcNow);
    private readonly InMemoryNetwork _switches = new();
    private EngineFixture _engine = null!;
    private InMemoryIndex _index = null!;

    private FakePubSub Gossip => field ??= new(_time, SettlementRecords.Kind);

    private IActorRef Ledger => _engine.Get<ActorKeys.Ledger>();

    public async Task InitializeAsync() =>
        _engine = await EngineFixture.StartAsync(
            builder => builder.WithMicropayments().WithLedger().WithPublicExchange(),
            services =>
            {
                services.AddSingleton(ChannelPair.Payee);
                services.AddSingleton<TimeProvider>(_time);
                services.AddSingleton(new HybridClock(_time));
                services.AddSingleton<IIndex>(_index = new InMemoryIndex(_time, SettlementRecords.Kind.Types[0]));
                services.AddSingleton<ISwitch>(_switches.Add(ChannelPair.Payee.PeerId));
                services.AddSingleton<IRpc>(_ => _network.Join(ChannelPair.Payee.PeerId));
                services.AddExchange(Gossip);
            },
            options => options with { MaxCreditMicro = 5_000_000, SettlementPeriod = PeriodAround(DateTimeOffset.UtcNow) }
        );

    public async Task DisposeAsync() => await _engine.DisposeAsync();

    [Fact]
    public async Task Queries_include_the_latest_journaled_events_before_and_after_a_restart()
    {
        var peer = "peer:" + ChannelPair.Payer.PeerId;
        for (var i = 1; i <= 30; i++)
        {
            await TakeAsync(i);
            Assert.Equal($"{i * 10}", (await StatementAsync(peer, limit: 100)).Lines[^1].Balance.Units);
        }

        await _engine.RestartAsync();
        await TakeAsync(31);
        Assert.Equal("310", (await StatementAsync(peer, limit: 100)).Lines[^1].Balance.Units);
        File.Delete(Path.Combine(_engine.Options.DataDirectory, LedgerFile.FileName));
        await _engine.RestartAsync();
        Assert.Equal(31, (await StatementAsync(peer, limit: 100)).Lines.Count);

        var audit = await AskAsync<LedgerAudit>(new LedgerCommands.Audit(null));
        Assert.True(audit.Ok, string.Join("; ", audit.Differences));
        Assert.Equal((31L, 1), (audit.Entries, audit.Channels));
        var credit = Assert.Single(
            (
                await _engine.Get<ActorKeys.Channels>().Ask<PeerCredits>(new CreditCommands.Get(ChannelPair.Payer.PeerId.ToString()), EngineFixture.Timeout)
            ).Credits
        );
        Assert.Equal(("5000000", "310", "4999690", "999690"), (credit.Limit.Units, credit.Used.Units, credit.Remaining.Units, credit.Promised.Units));
    }

    [ThoroughFact]
    public async Task Snapshots_do_not_delete_journal_events()
    {
        for (var i = 1; i <= ChannelLimits.SnapshotEvery + 20; i++)
        {
            await TakeAsync(i);
        }

        await _engine.RestartAsync();
        await TakeAsync(ChannelLimits.SnapshotEvery + 21);
        using var journal = new SqliteJournalReader(Path.Combine(_engine.Options.DataDirectory, SqliteJournals.PaymentsFile));
        var rows = journal.Read(0, 10_000).Where(row => row.PersistenceId == "payee-channel-" + ChannelPair.ChannelId).ToList();
        Assert.Equal(Enumerable.Range(1, ChannelLimits.SnapshotEvery + 22).Select(i => (long)i), rows.Select(row => row.SequenceNr));
        Assert.Equal(rows.Select(row => row.Ordering).Order(), rows.Select(row => row.Ordering));
        Assert.IsType<PayeeChannelEvents.Opened>(LedgerProjection.Read(rows[0]));
        Assert.All(rows.Skip(1), row => Assert.IsType<PayeeChannelEvents.VoucherTaken>(LedgerProjection.Read(row)));
        Assert.All(rows, row => Assert.InRange(row.Time, DateTimeOffset.UtcNow.AddMinutes(-10), DateTimeOffset.UtcNow.AddMinutes(1)));
        Assert.Equal(rows[7], journal.Find(rows[7].Ordering)! with { Payload = rows[7].Payload });
    }

    [Fact]
    public async Task Round_is_closed_once_per_period_manually_or_by_timer_and_published_to_its_topic_and_the_index()
    {
        Assert.Equal(ErrorCodes.Conflict, (await AskAsync<Refusal>(new LedgerCommands.CloseRound())).Code);
        await TakeAsync(1);
        var first = await AskAsync<SettlementView>(new LedgerCommands.CloseRound());
        Assert.Equal(
            (ChannelPair.Payer.PeerId.ToString(), "10", "10"),
            (first.Lines.Single().Counterparty, first.Lines.Single().Net.Units, first.Lines.Single().Position.Units)
        );
        Assert.Equal(ErrorCodes.Conflict, (await AskAsync<Refusal>(new LedgerCommands.CloseRound())).Code);
        await TakeAsync(2);
        Assert.Equal(ErrorCodes.Conflict, (await AskAsync<Refusal>(new LedgerCommands.CloseRound())).Code);
        await UntilAsync(s => s.Local.Count == 1 && s.Local[0].Published);
        Assert.Equal(Topics.SettlementsFor(first.Round), Assert.Single(Gossip.Published).Topic);
        Assert.Equal(Gossip.Published.Single().Data, Assert.Single(_index.Published).Bytes.ToArray());

        // The second payment arrived after this period's round was closed, so it belongs to the next round, which the timer closes.
        _time.Advance(_engine.Options.SettlementPeriod * 2);
        var settlements = await UntilAsync(s => s.Local.Count == 2 && s.Local[0].Published);
        Assert.Equal(("10", "20"), (settlements.Local[0].Lines.Single().Net.Units, settlements.Local[0].Lines.Single().Position.Units));
        Assert.True(string.CompareOrdinal(first.Round, settlements.Local[0].Round) < 0);
        Assert.Single((await AskAsync<LedgerSettlements>(new LedgerCommands.GetSettlements(first.Round))).Local);
        Assert.Equal(ErrorCodes.InvalidParams, (await AskAsync<Refusal>(new LedgerCommands.GetSettlements("today"))).Code);

        var audit = await AskAsync<LedgerAudit>(new LedgerCommands.Audit(null));
        Assert.True(audit.Ok, string.Join("; ", audit.Differences));
    }

    [Fact]
    public async Task Only_one_of_several_concurrent_requests_closes_the_round()
    {
        await TakeAsync(1);
        var replies = await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => Ledger.Ask<object>(new LedgerCommands.CloseRound(), EngineFixture.Timeout)));
        Assert.Single(replies.OfType<SettlementView>());
        Assert.All(replies.OfType<Refusal>(), refusal => Assert.Equal(ErrorCodes.Conflict, refusal.Code));
        await UntilAsync(s => s.Local.Single().Published);
        Assert.Single(Gossip.Published);
        Assert.True((await AskAsync<LedgerAudit>(new LedgerCommands.Audit(null))).Ok);
    }

    [ThoroughFact]
    public async Task Round_that_failed_to_publish_is_published_after_a_restart()
    {
        _engine.Services.GetRequiredService<RecordStore>().Dispose();
        await TakeAsync(1);
        var round = await AskAsync<SettlementView>(new LedgerCommands.CloseRound());
        Assert.False((await AskAsync<LedgerSettlements>(new LedgerCommands.GetSettlements(null))).Local.Single().Published);
        await _engine.RestartAsync();
        await UntilAsync(s => s.Local.Single().Published);
        Assert.All(Gossip.Published, p =>
            Assert.Equal(round.Round, RoundState.FormatName((long)SettlementRecords.Read(p.Data, _time.GetUtcNow(), out _)!.Content.RoundMs))
        );
        Assert.Single(Gossip.Published);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Settlement_reaches_an_offline_counterparty_when_it_reconnects(bool restarts)
    {
        await TakeAsync(1);
        await AskAsync<SettlementView>(new LedgerCommands.CloseRound());
        await Eventually.TrueAsync(() => _network.Calls == 1);
        var published = Assert.Single(_index.Published).Id;
        var received = Channel.CreateUnbounded<byte[]>();
        _network
            .Join(ChannelPair.Payer.PeerId)
            .Handle(RpcMethods.SettlementPut, (call, _) =>
            {
                received.Writer.TryWrite(call.Payload.ToArray());
                return new[] { ReadOnlyMemory<byte>.Empty }.ToAsyncEnumerable();
            });
        if (restarts)
        {
            await _engine.RestartAsync();
            await AskAsync<LedgerSettlements>(new LedgerCommands.GetSettlements(null));
            await Eventually.TrueAsync(() => !_index.Published.IsEmpty);
            Assert.Equal(published, Assert.Single(_index.Published).Id);
        }

        var payer = _switches.Add(ChannelPair.Payer.PeerId);
        await payer.DialAsync(payer.ListenAddresses[0].WithPeer(ChannelPair.Payee.PeerId));
        var settlement = SettlementRecords.Read(await received.Reader.ReadAsync().AsTask().WaitAsync(EngineFixture.Timeout), _time.GetUtcNow(), out _)!;
        Assert.Equal((ChannelPair.Payee.PeerId.ToString(), 10), (settlement.Author, settlement.Content.Lines.Single().NetMicro));
    }

    [Fact]
    public async Task Delivered_settlement_is_stored_only_if_it_is_by_the_caller_and_about_this_peer()
    {
        var (payer, other) = (_network.Join(ChannelPair.Payer.PeerId), GoldenKeys.CreateIdentity(9));
        var round = _time.GetUtcNow().ToUnixTimeSeconds() * 1000;
        Task PutAsync(ReadOnlyMemory<byte> record) => payer.CallUnaryAsync(ChannelPair.Payee.PeerId, RpcMethods.SettlementPut, record, EngineFixture.Timeout);
        foreach (var invalid in new[] { Seal(other, ChannelPair.Payee, round).Bytes, Seal(ChannelPair.Payer, other, round).Bytes, new byte[3] })
        {
            Assert.Equal(RpcStatus.InvalidArgument, (await Assert.ThrowsAsync<RpcException>(() => PutAsync(invalid))).Status);
        }

        await PutAsync(Seal(ChannelPair.Payer, ChannelPair.Payee, round).Bytes);
        Assert.Equal(
            ChannelPair.Payer.PeerId.ToString(),
            (await AskAsync<LedgerSettlements>(new LedgerCommands.GetSettlements(null))).Received.Single().PeerId
        );
    }

    [Fact]
    public async Task Listing_fetches_missing_settlements_of_counterparties_and_those_of_a_requested_peer()
    {
        await TakeAsync(1);
        var round = RoundState.Parse((await AskAsync<SettlementView>(new LedgerCommands.CloseRound())).Round)!.Value;
        await Eventually.TrueAsync(() => _network.Calls == 1);
        var other = GoldenKeys.CreateIdentity(9);
        _index.Publish(Seal(ChannelPair.Payer, ChannelPair.Payee, round));
        _index.Publish(Seal(other, ChannelPair.Payer, round));

        var settlements = await AskAsync<LedgerSettlements>(new LedgerCommands.GetSettlements(null));
        Assert.Equal((ChannelPair.Payer.PeerId.ToString(), true), (settlements.Received.Single().PeerId, settlements.Pairs.Single().Agree));
        _time.Advance(TimeSpan.FromMinutes(2));
        await AskAsync<LedgerSettlements>(new LedgerCommands.GetSettlements(null));
        Assert.Single(_index.Queries);

        settlements = await AskAsync<LedgerSettlements>(new LedgerCommands.GetSettlements(null, other.PeerId.ToString()));
        Assert.Equal(other.PeerId.ToString(), settlements.Received.Single().PeerId);
    }

    [Fact]
    public async Task Invalid_queries_are_refused()
    {
        foreach (
            var wrong in new object[]
            {
                new LedgerCommands.GetBalances(null, null, 0),
                new LedgerCommands.GetBalances(new string('x', 300), null, 10),
                new LedgerCommands.GetStatement("income", null, 0, 1001),
                new LedgerCommands.GetStatement("income", "usdc", 0, 10),
            }
        )
        {
            Assert.Equal(ErrorCodes.InvalidParams, (await AskAsync<Refusal>(wrong)).Code);
        }
    }

    /// <summary>
    /// Returns a period of about an hour that puts the current time near its middle. The journal uses its own clock, and no period boundary may fall between
    /// the two clocks.
    /// </summary>
    private static TimeSpan PeriodAround(DateTimeOffset now) =>
        TimeSpan.FromSeconds(
            Enumerable.Range(3600, 3600).First(seconds => now.ToUnixTimeSeconds() % seconds is var at && at > seconds / 4 && at < seconds / 2)
        );

    private SignedEnvelope Seal(PeerIdentity author, PeerIdentity counterparty, long round) =>
        SettlementRecords
            .Seal(author, new LedgerEvents.RoundClosed(round, 1, [new RoundLine(counterparty.PeerId.ToString(), "USDC", -10, -10)]), new HybridClock(_time))
            .Single();

    private async Task TakeAsync(int number)
    {
        var payee = _engine.Get<ActorKeys.PayeeChannels>();
        if (number == 1)
        {
            Assert.IsType<PayeeChannelView>(await payee.Ask<object>(ChannelPair.Open(terms => terms.DepositMicro = 1_000_000), EngineFixture.Timeout));
        }

        var terms = ChannelPair.Terms.Clone();
        var cumulative = (ulong)number * 10;
        var accept = new PayeeChannelCommands.Accept(
            ChannelPair.ChannelId,
            ChannelPair.PayerId,
            $"r{number}",
            new VoucherSigner(ChannelPair.Payer.Wallet).Sign(terms, cumulative),
            Amount.MicroUsdc(10)
        );
        Assert.IsType<VoucherAccepted>(await payee.Ask<object>(accept, EngineFixture.Timeout));
    }

    private Task<LedgerStatement> StatementAsync(string account, int limit) =>
        AskAsync<LedgerStatement>(new LedgerCommands.GetStatement(account, null, 0, limit));

    private async Task<T> AskAsync<T>(object query) => Assert.IsType<T>(await Ledger.Ask<object>(query, EngineFixture.Timeout));

    private Task<LedgerSettlements> UntilAsync(Func<LedgerSettlements, bool> holds) =>
        Eventually.PollAsync(
            () =>
            {
                // The ledger's timers fire only when the fake clock advances.
                _time.Advance(TimeSpan.FromMilliseconds(50));
                return AskAsync<LedgerSettlements>(new LedgerCommands.GetSettlements(null));
            },
            holds
        );
}
