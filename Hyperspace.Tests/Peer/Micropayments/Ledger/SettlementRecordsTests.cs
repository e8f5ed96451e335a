using FsCheck.Xunit;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Ledger;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.PubSub;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Identity;
using Hyperspace.Tests.Micropayments.Channels;
using Hyperspace.Tests.Records;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Micropayments.Ledger;

public class SettlementRecordsTests
{
    private static readonly DateTimeOffset Now = new(2026, 1, 2, 3, 4, 5, TimeSpan.Zero);
    private static readonly TimeSpan Period = TimeSpan.FromMinutes(10);
    private static readonly long Round = RoundState.Parse("20260102T030000Z")!.Value;
    private static readonly FakeTimeProvider Time = new(Now);
    private static readonly string A = ChannelPair.Payer.PeerId.ToString();
    private static readonly string B = ChannelPair.Payee.PeerId.ToString();

    [Fact]
    public void Round_is_published_in_parts_without_address_only_counterparties()
    {
        var lines = Enumerable
            .Range(0, SettlementRecords.MaxLines + 3)
            .Select(i => new RoundLine(B, $"C{i}", i, -i))
            .Append(new RoundLine("eip155:1:0x00", "USDC", 5, 5))
            .ToList();
        var parts = SettlementRecords
            .Seal(ChannelPair.Payer, new LedgerEvents.RoundClosed(Round, 9, lines), new HybridClock(Time))
            .Select(part => SettlementRecords.Read(part.Bytes, Now, out var reason) ?? throw new InvalidOperationException(reason))
            .ToList();
        Assert.Equal([(0U, 2U, 512), (1U, 2U, 3)], parts.Select(p => (p.Content.Part, p.Content.Parts, p.Content.Lines.Count)));
        Assert.All(parts, part => Assert.Equal((A, (ulong)Round), (part.Author, part.Content.RoundMs)));
        Assert.Equal(
            lines.Take(515).Select(l => (l.NetMicro, l.PositionMicro)),
            parts.SelectMany(p => p.Content.Lines).Select(l => (l.NetMicro, l.PositionMicro))
        );
        Assert.Empty(
            SettlementRecords.Seal(
                ChannelPair.Payer,
                new LedgerEvents.RoundClosed(Round, 9, [new RoundLine("eip155:1:0x00", "USDC", 5, 5)]),
                new HybridClock(Time)
            )
        );
    }

    [Fact]
    public void Largest_part_fits_the_size_limit() =>
        Assert.All(
            SettlementRecords.Seal(
                ChannelPair.Payer,
                new LedgerEvents.RoundClosed(
                    Round,
                    9,
                    [.. Enumerable.Range(0, 512).Select(i => new RoundLine(B, $"CURRENCY{i:0000}", long.MinValue + 1, long.MaxValue))]
                ),
                new HybridClock(Time)
            ),
            part => Assert.NotNull(SettlementRecords.Read(part.Bytes, Now, out _))
        );

    [Theory]
    [InlineData("hyperspace/settlements", Validation.Ignore)]
    [InlineData("hyperspace/settlements/20260102T030000Z", Validation.Accept)]
    [InlineData("hyperspace/settlements/20260102T031000Z", Validation.Ignore)]
    [InlineData("hyperspace/settlementsX", Validation.Ignore)]
    public void Settlement_is_accepted_only_on_its_round_topic(string topic, Validation expected) => Assert.Equal(expected, Validate(topic, Sealed(_ => { })));

    [Fact]
    public void Invalid_settlement_is_rejected()
    {
        var topic = Topics.SettlementsFor(RoundState.FormatName(Round));
        void Rejected(Action<Settlement> change) => Assert.Null(SettlementRecords.Read(Sealed(change), Now, out _));
        Assert.Equal(Validation.Accept, Validate(topic, Sealed(_ => { })));
        Rejected(s => s.RoundMs += 1);
        Rejected(s => s.RoundMs += 600_000);
        Rejected(s => s.RoundMs -= 8UL * 24 * 3600 * 1000);
        Rejected(s => s.Parts = 0);
        Rejected(s => s.Part = 1);
        Rejected(s => s.Parts = 65);
        Rejected(s => s.Lines.Clear());
        Rejected(s => s.Lines.Add(s.Lines[0].Clone()));
        Rejected(s => s.Lines.Add(Enumerable.Range(0, 512).Select(i => new SettlementLine { Counterparty = B, Currency = $"C{i}" })));
        Rejected(s => s.Lines[0].Counterparty = A);
        Rejected(s => s.Lines[0].Counterparty = "nobody");
        Rejected(s => s.Lines[0].Currency = "usdc");
        Rejected(s => s.Lines[0].NetMicro = long.MinValue);
        Assert.Equal(Validation.Ignore, Validate(topic, Sealed(_ => { }, EnvelopeTypes.Trajectory)));
        Assert.Equal(Validation.Reject, Validate(topic, new byte[SettlementRecords.MaxBytes + 1]));
        var forged = Sealed(_ => { });
        forged[^1] ^= 1;
        Assert.Equal(Validation.Reject, Validate(topic, forged));
    }

    [Fact]
    public void Received_settlements_are_bounded_and_strangers_cannot_evict_known_peers()
    {
        using var journal = new JournalFile();
        journal.Add(LedgerProjectionTests.Payments(1));
        using var ledger = LedgerStore.Open(journal.Options, B, out _);
        LedgerProjectionTests.CatchUp(ledger.Projection);
        var balances = ledger.Queries.GetBalances("", "", 10);
        ledger.Settlements.Store([Received(A, Round, 1)], IsTrusted);
        ledger.Settlements.Store(Enumerable.Range(0, 300).Select(i => Received($"stranger{i}", Round, 2)), IsTrusted);
        ledger.Settlements.Store(Enumerable.Range(1, 70).Select(i => Received("friend", Round - (i * 1000), 3)), IsTrusted);
        ledger.Settlements.Store([Received(A, Round, 4, wallMs: 0)], IsTrusted);
        using var file = LedgerFile.OpenToRead(Path.Combine(journal.Directory, LedgerFile.FileName));
        Assert.Equal(SettlementTable.MaxPartsPerTrustedPeer, file.QueryInt64("SELECT count(*) FROM heard WHERE author = 'friend'"));
        Assert.InRange(file.QueryInt64("SELECT count(*) FROM heard WHERE known = 0"), 100, 299);
        var heard = ledger.Settlements.Read(Round).Received;
        Assert.Equal(SettlementTable.MaxReceivedParts, heard.Count);
        Assert.Equal((A, "1"), (heard[0].PeerId, heard[0].Lines[0].Net.Units));
        Assert.Equal(balances.Balances, ledger.Queries.GetBalances("", "", 10).Balances);

        static bool IsTrusted(string author) => author == "friend";
    }

    [Fact]
    public void Excerpt_has_only_the_counterpartys_lines_and_never_replaces_the_full_record()
    {
        var other = GoldenKeys.CreateIdentity(9).PeerId.ToString();
        var round = new LedgerEvents.RoundClosed(Round, 9, [new RoundLine(B, "USDC", 5, 5), new RoundLine(other, "USDC", 7, 7)]);
        var full = SettlementRecords.Read(SettlementRecords.Seal(ChannelPair.Payer, round, new HybridClock(Time)).Single(), Now, out _)!;
        var excerpt = SettlementRecords.Read(SettlementRecords.SealExcerpt(ChannelPair.Payer, full, B), Now, out _)!;
        Assert.Equal(B, excerpt.Content.Lines.Single().Counterparty);
        Assert.Null(SettlementRecords.Kind.Place(excerpt.Envelope, Now));

        using var journal = new JournalFile();
        using var ledger = LedgerStore.Open(journal.Options, B, out _);
        ledger.Settlements.Store([excerpt, full, excerpt], _ => false);
        Assert.Equal(2, ledger.Settlements.Read(Round, other).Received.Single().Lines.Count);
        Assert.Empty(ledger.Settlements.Read(Round, GoldenKeys.CreateIdentity(10).PeerId.ToString()).Received);
    }

    [Fact]
    public void Outbox_retries_only_when_scheduled_and_drops_the_oldest_records()
    {
        var outbox = new SettlementOutbox();
        var records = Enumerable.Range(0, SettlementLimits.MaxPendingPerCounterparty + 1).Select(i => Received(A, Round + (i * 1000), 1)).ToList();
        var counterparty = records.SelectMany(outbox.Add).ToHashSet().Single();
        outbox.Schedule(counterparty);
        Assert.Equal((counterparty, records[1]), outbox.Begin());

        // The counterparty reconnects while the first attempt is still failing.
        outbox.Schedule(counterparty);
        Assert.Null(outbox.Begin());
        outbox.End(counterparty, records[1], shouldRetry: true);
        Assert.Equal((counterparty, records[1]), outbox.Begin());
        outbox.End(counterparty, records[1], shouldRetry: true);
        Assert.Null(outbox.Begin());

        outbox.Schedule(counterparty);
        foreach (var record in records.Skip(1))
        {
            Assert.Equal((counterparty, record), outbox.Begin());
            outbox.End(counterparty, record, shouldRetry: false);
        }

        Assert.Null(outbox.Begin());
    }

    [Fact]
    public void Lines_about_circle_members_are_sealed_for_their_circle_only()
    {
        var (directory, stranger) = (new FakePeerDirectory(A), GoldenKeys.CreateIdentity(9).PeerId.ToString());
        var circle = directory.AddCircle("team", B);
        var round = new LedgerEvents.RoundClosed(Round, 9, [new RoundLine(B, "USDC", 5, 5), new RoundLine(stranger, "USDC", 7, 7)]);
        var parts = SettlementRecords.Seal(ChannelPair.Payer, round, new HybridClock(Time), directory);
        Assert.Equal(
            [(Contracts.Circles.Audience.Public, stranger, 0U, 1U), (circle.Audience, B, 1U, 2U)],
            parts
                .Select(part => SettlementRecords.Read(part, Now, out _)!)
                .Select(r => (r.Envelope.Audience, r.Content.Lines.Single().Counterparty, r.Content.Part, r.Content.Parts))
        );
    }

    [Fact]
    public void Settlements_agree_when_one_is_the_negative_of_the_other()
    {
        SettlementView Report(string author, string about, long net, long position) =>
            new(author, "r", [new SettlementLineView(about, new LedgerAmount($"{net}", "USDC"), new LedgerAmount($"{position}", "USDC"))], true);
        Assert.Equal(
            [new SettlementPair("r", "a", "b", new("5", "USDC"), new("-5", "USDC"), true, true)],
            SettlementTable.Compare([Report("a", "b", 5, 9), Report("b", "a", -5, -9)])
        );
        Assert.Equal(
            [new SettlementPair("r", "a", "b", new("5", "USDC"), new("-4", "USDC"), false, true)],
            SettlementTable.Compare([Report("a", "b", 5, 9), Report("b", "a", -4, -9)])
        );
        Assert.Equal(
            [new SettlementPair("r", "a", "b", new("5", "USDC"), null, false, false)],
            SettlementTable.Compare([Report("a", "b", 5, 9), Report("b", "c", 1, 1)])
        );
        Assert.Empty(SettlementTable.Compare([Report("a", "b", 5, 9)]));
        Assert.Empty(SettlementTable.Compare([Report("a", "b", 5, 9), Report("b", "c", 1, 1) with { IsExcerpt = true }]));
        Assert.True(SettlementTable.Compare([Report("a", "b", 5, 9), Report("b", "a", -5, -9) with { IsExcerpt = true }]).Single().Agree);
    }

    [Property]
    public void Each_period_has_one_round_that_never_ends_before_its_payments(uint[] seconds)
    {
        var state = new RoundState();
        foreach (var second in seconds.Order())
        {
            var time = DateTimeOffset.FromUnixTimeSeconds(second);
            var start = state.GetRoundStart(time, Period);
            Assert.True(start > state.LastStartMs && start + (long)Period.TotalMilliseconds > time.ToUnixTimeMilliseconds());
            Assert.Equal(0, start % (long)Period.TotalMilliseconds);
            Assert.True(!RoundState.IsDue(start, time, Period, early: false));
            Assert.Equal(start, RoundState.Parse(RoundState.FormatName(start)));
            if (RoundState.IsDue(start, time, Period, early: true))
            {
                state = state.Apply(new LedgerEvents.RoundClosed(start, 1, []));
            }
        }

        Assert.Equal(state.Unpublished.Count, state.Unpublished.Select(u => u.StartMs).Distinct().Count());
    }

    [Fact]
    public void Round_journal_records_round_trip_through_their_frozen_bytes()
    {
        var closed = new LedgerEvents.RoundClosed(600_000, 9, [new RoundLine("p", "USDC", -3, 300)]);
        foreach (
            var (record, manifest, hex) in new (object, string, string)[]
            {
                (closed, "round-closed:1", "08c0cf2410091a0e0a017012045553444318052 0d804".Replace(" ", "", StringComparison.Ordinal)),
                (new LedgerEvents.RoundPublished(600_000), "round-published:1", "08c0cf24"),
                (
                    new LedgerEvents.RoundPublished(600_000)
                    {
                        Records =
                        [
                            [7],
                        ],
                    },
                    "round-published:1",
                    "08c0cf24120107"
                ),
                (
                    new RoundSnapshot(
                        new RoundState
                        {
                            LastStartMs = 0,
                            Recent =
                            [
                                [7],
                            ],
                        }
                    ),
                    "rounds-snapshot:1",
                    "220107"
                ),
                (
                    new RoundSnapshot(
                        new RoundState
                        {
                            LastStartMs = 600_000,
                            Through = 9,
                            Unpublished = [closed],
                        }
                    ),
                    "rounds-snapshot:1",
                    "08c0cf2410091a1608c0cf2410091a0e0a0170120455534443180520d804"
                ),
                (new LedgerCheckpoint(9, new Dictionary<string, string> { ["t"] = "[]" }), "ledger-checkpoint:1", "080912070a017412025b5d"),
            }
        )
        {
            Assert.Equal(manifest, LedgerJournal.Format.GetManifest(record));
            Assert.Equal(hex, Convert.ToHexStringLower(LedgerJournal.Format.ToBytes(record)));
            Assert.Equal(hex, Convert.ToHexStringLower(LedgerJournal.Format.ToBytes(LedgerJournal.Format.FromBytes(manifest, Convert.FromHexString(hex)))));
        }

        Assert.Equal(4, LedgerJournal.Format.Manifests.Count);
    }

    private static Validation Validate(string topic, byte[] data) => SettlementRecords.Kind.Validate(topic, data, Time.GetUtcNow());

    private static byte[] Sealed(Action<Settlement> change, string type = EnvelopeTypes.Settlement)
    {
        var settlement = Content(Round, 7);
        change(settlement);
        return SignedEnvelope.Seal(ChannelPair.Payer.Keys, type, settlement.ToByteArray(), new HybridClock(Time).Next()).Bytes.ToArray();
    }

    private static Settlement Content(long round, long net) =>
        new()
        {
            RoundMs = (ulong)round,
            Parts = 1,
            Lines =
            {
                new SettlementLine
                {
                    Counterparty = B,
                    Currency = "USDC",
                    NetMicro = net,
                    PositionMicro = net,
                },
            },
        };

    private static ReceivedSettlement Received(string author, long round, long net, ulong wallMs = 5) =>
        new(author, new HybridTime(wallMs, 0), Content(round, net), null!);
}
