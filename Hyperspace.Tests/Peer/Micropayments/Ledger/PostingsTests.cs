using System.Numerics;
using System.Reflection;
using FsCheck.Xunit;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Micropayments.Fetch;
using Hyperspace.Actors.Micropayments.Ledger;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Tests.Micropayments.Channels;
using Hyperspace.Tests.Micropayments.Fetch;

namespace Hyperspace.Tests.Micropayments.Ledger;

/// <summary>Tests the ledger postings of two peers that pay each other, for any sequence of events.</summary>
public class PostingsTests
{
    [ThoroughProperty(200, EndSize = 100)]
    public void Books_balance_after_every_event_and_match_the_channel_states(Move[] moves)
    {
        var world = TwoPeers.After(moves);
        foreach (var peer in (TwoPeers.Peer[])[world.A, world.B])
        {
            var books = Fold(peer);
            var inFlight = peer.Paying.Values.Aggregate(0UL, (sum, c) => sum + c.InFlightMicro);
            var paid = peer.Paying.Values.Aggregate(0UL, (sum, c) =>
                sum + c.AcceptedMicro + c.EarlierChannels.Aggregate(0UL, (used, u) => used + (u.IsClosed ? u.SettledMicro : u.AcceptedMicro))
            );
            var spent = peer.Receiving.Values.Aggregate(0UL, (sum, c) => sum + c.SpentMicro);
            Assert.Equal(-(Int128)spent, books.Balance(Account.Income));
            Assert.Equal((Int128)paid, books.Balance(Account.Expense) + books.Balance(Account.Session(new("ses_1"))));
            Assert.Equal((Int128)spent - paid - inFlight, books.Balance(Account.Peer(peer == world.A ? world.B.Id : world.A.Id)));
            Assert.Equal(
                (Int128)inFlight,
                peer.Paying.Values.SelectMany(p => p.GetHistory().Channels)
                    .Aggregate((Int128)0, (sum, c) => sum + books.Balance(Account.Channel(c.ChannelId!.Value)))
            );
            Assert.All(peer.Receiving.Keys, id => Assert.Equal(0, books.Balance(Account.Channel(id))));
        }
    }

    [ThoroughProperty(200, EndSize = 100)]
    public void Two_ledgers_mirror_each_other_once_nothing_is_in_flight(Move[] moves)
    {
        var world = TwoPeers.After(moves);
        world.DeliverAll();
        Assert.Equal(Fold(world.A).Balance(Account.Peer(world.B.Id)), -Fold(world.B).Balance(Account.Peer(world.A.Id)));
        Assert.Equal(Fold(world.A).Balance(Account.Expense) + Fold(world.A).Balance(Account.Session(new("ses_1"))), -Fold(world.B).Balance(Account.Income));
    }

    [Fact]
    public void Wait_for_a_refund_that_outlasts_its_channel_is_consistent()
    {
        object[] events = [new PayerChannelEvents.RefundAwaited("r"), new PayerChannelEvents.RefundDenied("r")];

        Assert.All(events, evt => Assert.True(Postings.FromEvent("payer", book: null, evt) is { Book: null, Entry: null }));
    }

    [Fact]
    public void Amount_that_a_payee_holds_beyond_its_report_is_owed_and_posted_to_the_channel()
    {
        var peer = new TwoPeers.Peer(ChannelPair.Payer);
        void PersistEvent(object e) => peer.Journal.Add(("payer-channel-" + ChannelPair.Key, e));
        PersistEvent(new PayerChannelEvents.Proposed(ChannelPair.Payee.PeerId.ToString(), ChannelPair.Terms));
        PersistEvent(new PayerChannelEvents.Confirmed());
        PersistEvent(new PayerChannelEvents.VoucherIssued("a", 100, 100));
        PersistEvent(new PayerChannelEvents.Resolved("a", Accepted: false));
        PersistEvent(new PayerChannelEvents.VoucherIssued("b", 30, 30));
        PersistEvent(new PayerChannelEvents.Resolved("b", Accepted: true, HeldMicro: 100));
        var books = Fold(peer);
        Assert.Equal(-100, books.Balance(Account.Peer(ChannelPair.Payee.PeerId.ToString())));
        Assert.Equal(30, books.Balance(Account.Expense));
        Assert.Equal(70, books.Balance(Account.Channel(ChannelPair.ChannelId)));
    }

    [Fact]
    public void External_payment_reduces_the_debt()
    {
        var books = new Books();
        books.Post("channel-list", new ChannelListEvents.CreditLimitSet("p", Currency.Usdc, 5));
        books.Post("channel-list", new ChannelListEvents.ExternalPaymentRecorded("p", Amount.MicroUsdc(30), IsReceived: true, "r", null));
        books.Post("channel-list", new ChannelListEvents.ExternalPaymentRecorded("p", Amount.MicroUsdc(10), IsReceived: false, null, null));
        Assert.Equal((-20, 20), ((int)books.Balance(Account.Peer("p")), (int)books.Balance(Account.Cash)));
    }

    [Fact]
    public void Unspent_voucher_balance_is_not_a_debt()
    {
        var peer = Payee(
            new PayeeChannelEvents.VoucherTaken("", 0, 500, ByteString.Empty),
            new PayeeChannelEvents.Spent("a", 120, "a memo"),
            new PayeeChannelEvents.VoucherTaken("b", 30, 400, ByteString.Empty)
        );
        Assert.Equal((150, 0, -150), Standing(Fold(peer)));
        peer = Payee([
            .. peer.Journal.Skip(1).Select(j => j.Event),
            new ChannelBatch([new PayeeChannelEvents.ClosingBegun(150, ByteString.Empty), new PayeeChannelEvents.Closed(150, 850)]),
        ]);
        Assert.Equal((150, 0, -150), Standing(Fold(peer)));
    }

    [Fact]
    public void Escrow_payout_settles_the_debt_and_any_shortfall_is_written_off()
    {
        var wallet = Account.Wallet(ChannelPair.Terms.ChainId, ChannelPair.Terms.Token.Span);
        var peer = Payee(
            new PayeeChannelEvents.VoucherTaken("a", 300, 300, ByteString.Empty),
            new PayeeChannelEvents.EscrowObserved(1_000, 200, 0),
            new PayeeChannelEvents.VoucherTaken("b", 100, 400, ByteString.Empty),
            new PayeeChannelEvents.ClosingBegun(400, ByteString.Empty)
        );
        Posted(peer, (0, 0, -400), 200, claimable: 200);
        Posted(With(peer, new PayeeChannelEvents.Closed(400, 600)), (0, 0, -400), 400);

        // First case: the payer withdrew before the last voucher was submitted to the escrow. Second case: the full accepted amount was submitted, although not
        // all of it was spent.
        Posted(With(peer, new PayeeChannelEvents.EscrowObserved(1_000, 200, 5), new PayeeChannelEvents.Closed(200, 800)), (0, 0, -200), 200);
        Posted(With(peer, new PayeeChannelEvents.Closed(450, 550)), (0, 0, -450), 450);

        // A chain reorganization reverted the settlement.
        Posted(With(peer, new PayeeChannelEvents.EscrowObserved(1_000, 0, 0)), (0, 0, -400), 0, claimable: 400);

        // The payer withdrew from a batch channel, and later funded it again.
        var withdrawn = With(peer, new PayeeChannelEvents.EscrowObserved(250, 200, 0) { LostMicro = 150 });
        Posted(withdrawn, (0, 0, -250), 200, claimable: 50);
        Posted(With(withdrawn, new PayeeChannelEvents.EscrowObserved(1_000, 200, 0)), (0, 0, -400), 200, claimable: 200);
        Posted(With(withdrawn, new PayeeChannelEvents.Closed(250, 750)), (0, 0, -250), 250);

        void Posted(TwoPeers.Peer payee, (int, int, int) standing, int inWallet, int claimable = 0)
        {
            var books = Fold(payee);
            Assert.Equal(standing, Standing(books));
            Assert.Equal(inWallet, books.Balance(wallet));
            Assert.Equal(claimable, books.Balance(Account.Claimable(ChannelPair.Payer.PeerId.ToString())));
        }

        static TwoPeers.Peer With(TwoPeers.Peer payee, params object[] more) => Payee([.. payee.Journal.Skip(1).Select(j => j.Event), .. more]);
    }

    [Fact]
    public void Funded_deposit_moves_to_the_escrow_and_is_split_between_payee_and_payer_on_close()
    {
        var (terms, payee) = (ChannelPair.Terms, ChannelPair.Payee.PeerId.ToString());
        var (wallet, escrow) = (Account.Wallet(terms.ChainId, terms.Token.Span), Account.Escrow(terms.ChainId, terms.Escrow.Span));
        var peer = new TwoPeers.Peer(ChannelPair.Payer);
        void PersistEvent(object e) => peer.Journal.Add(("payer-channel-" + ChannelPair.Key, e));
        PersistEvent(new PayerChannelEvents.Proposed(payee, terms, Funded: true));
        Assert.Equal(0, Fold(peer).Balance(escrow));
        PersistEvent(new PayerChannelEvents.Confirmed());
        PersistEvent(new PayerChannelEvents.TopUpBegun(1_500));
        PersistEvent(new PayerChannelEvents.TopUpEnded(1_500));
        Assert.Equal((-1_500, 1_500), ((int)Fold(peer).Balance(wallet), (int)Fold(peer).Balance(escrow)));
        PersistEvent(new PayerChannelEvents.VoucherIssued("a", 100, 100, new SessionId("ses_1"), "a memo"));
        PersistEvent(new PayerChannelEvents.Resolved("a", Accepted: true));
        PersistEvent(new PayerChannelEvents.ClosingBegun());
        PersistEvent(new PayerChannelEvents.Closed(100, 1_400));
        var books = Fold(peer);
        Assert.Equal(
            (-100, 0, 0, 100),
            ((int)books.Balance(wallet), (int)books.Balance(escrow), (int)books.Balance(Account.Peer(payee)), (int)books.Balance(Account.Session(new("ses_1"))))
        );
        Assert.Equal(0, books.Balance(Account.Channel(ChannelPair.ChannelId)));
    }

    [Fact]
    public void Reverted_transaction_costs_its_fee_and_a_rejected_transaction_costs_nothing()
    {
        var books = new Books();
        var (at, hash) = (DateTimeOffset.UnixEpoch, new byte[32]);
        void PersistEvent(object e) => books.Post("chain-transactions", e);
        PersistEvent(new ChainEvents.Submitted("a", 5, default, default, at));
        PersistEvent(new ChainEvents.Submitted("b", 6, default, default, at));
        PersistEvent(new ChainEvents.Submitted("c", 5, default, default, at));
        PersistEvent(new ChainEvents.Executed("b", hash, Succeeded: false, 1, hash, 21_000, BigInteger.Pow(10, 20), at));
        PersistEvent(new ChainEvents.Executed("a", hash, Succeeded: true, 1, hash, 21_000, 7, at));
        PersistEvent(new ChainEvents.Rejected("c", "no", at));
        Assert.Equal(7, books.Balance(Account.Gas(5), Entry.Wei));
        Assert.Equal(-7, books.Balance(Account.Wallet(5), Entry.Wei));
        Assert.Equal((Int128)BigInteger.Pow(10, 20), books.Balance(Account.Gas(6), Entry.Wei));
        Assert.Null(Postings.FromEvent("chain-transactions", null, new ChainEvents.Executed("never wanted", hash, true, 1, hash, 1, 1, at)));
        Assert.Null(
            Postings.FromEvent("chain-transactions", new IntentBook(5), new ChainEvents.Executed("a", hash, true, 1, hash, 1, BigInteger.Pow(2, 200), at))
        );
    }

    [Fact]
    public void Used_part_of_a_permit_is_income_and_is_settled_to_the_payout_address()
    {
        var (books, payer) = (new Books(), new Charge.Payer());
        var permit = payer.Authorization(1, 100, DateTimeOffset.UnixEpoch, chainId: 5) with { Settler = payer.Address, IsPayout = true };
        books.Post("charge-0xaaaa:USDC", new ChargeEvents.Accepted(permit, "f", null, DateTimeOffset.UnixEpoch));
        books.Post("charge-0xaaaa:USDC", new ChargeEvents.Served(permit.PaymentId) { UnusedMicro = 70 });
        books.Post("charge-0xaaaa:USDC", new ChargeEvents.Submitted(permit.PaymentId));
        books.Post("charge-0xaaaa:USDC", new ChargeEvents.Settled(permit.PaymentId, "0xabc", "0"));
        Account[] accounts = [Account.Address(5, Hex.Parse(permit.To)), Account.Peer("eip155:5:" + payer.Address), Account.Income];
        Assert.Equal([30, 0, -30], accounts.Select(account => (int)books.Balance(account)));
    }

    [Fact]
    public void Authorization_is_owed_until_settled_and_stays_owed_if_settlement_fails()
    {
        var (books, token) = (new Books(), Enumerable.Repeat((byte)3, 20).ToArray());
        ChargeAuthorization Signed(string nonce, ulong micro) =>
            new(5, Hex.Encode(token), "0x" + new string('a', 40), "0x" + new string('b', 40), Amount.MicroUsdc(micro), 0, 9, nonce, "0x");
        void PersistEvent(object e) => books.Post("charge-0xaaaa:USDC", e);
        PersistEvent(new ChargedPayerEvents.Listed(new PayerKey("0xaaaa:USDC")));
        PersistEvent(new ChargeEvents.Accepted(Signed("0x01", 100), "f", null, DateTimeOffset.UnixEpoch));
        PersistEvent(new ChargeEvents.Accepted(Signed("0x02", 30), "f", null, DateTimeOffset.UnixEpoch));
        PersistEvent(new ChargeEvents.Settled(Signed("0x01", 100).PaymentId, "0xabc", "77"));
        PersistEvent(new ChargeEvents.Served(Signed("0x01", 100).PaymentId));
        PersistEvent(new ChargeEvents.Failed(Signed("0x02", 30).PaymentId, "no funds"));
        PersistEvent(new ChargeEvents.Retried(Signed("0x02", 30).PaymentId));
        var payer = Account.Peer("eip155:5:0x" + new string('a', 40));
        Assert.Equal((100, 30, -130), ((int)books.Balance(Account.Wallet(5, token)), (int)books.Balance(payer), (int)books.Balance(Account.Income)));
        Assert.Null(Postings.FromEvent("charge-0xaaaa:USDC", null, new ChargeEvents.Settled("never accepted", "0xabc", "77")));
    }

    [Fact]
    public void Fetch_authorization_is_charged_to_the_session_unless_it_expires_unused()
    {
        var (books, token, payee) = (new Books(), new byte[20], Enumerable.Repeat((byte)7, 20).ToArray());
        void PersistEvent(object e) => books.Post("fetches", e);
        FetchEvents.Authorized Signed(string key, int number, string session) =>
            new(
                key,
                number,
                "f",
                new SessionId(session),
                "r",
                "https://a/b",
                "mpp",
                5,
                token,
                new byte[20],
                payee,
                40,
                "USDC",
                new byte[32],
                9,
                "Authorization",
                "secret",
                0
            );
        PersistEvent(Signed("k", 1, "ses_1"));
        PersistEvent(Signed("k", 2, "ses_1"));
        PersistEvent(Signed("l", 1, ""));
        PersistEvent(new FetchEvents.Refused("k", 1));
        Assert.Equal(-120, books.Balance(Account.Peer(Account.FormatAccountId(5, payee))));
        PersistEvent(new FetchEvents.Paid("k", 2, "0xabc"));
        PersistEvent(new FetchEvents.Paid("l", 1, null));
        PersistEvent(new FetchEvents.Unused("k", 1));
        Assert.Equal(0, books.Balance(Account.Peer(Account.FormatAccountId(5, payee))));
        Assert.Equal(
            (40, 40, -80),
            ((int)books.Balance(Account.Session(new("ses_1"))), (int)books.Balance(Account.Expense), (int)books.Balance(Account.Wallet(5, token)))
        );
        Assert.Null(Postings.FromEvent("fetches", null, new FetchEvents.Paid("never signed", 1, null)));
    }

    [Fact]
    public void Stripe_payment_is_charged_to_the_session_and_deducted_from_the_card()
    {
        var books = new Books();
        var signed = FetchStateTests.Signed("k", 1, 1, DateTimeOffset.UnixEpoch) with
        {
            Wire = "stripe",
            ChainId = 0,
            Token = [],
            Payee = "profile_1"u8.ToArray(),
            Credential = "",
        };
        books.Post("fetches", signed);
        books.Post("fetches", new FetchEvents.Minted("k", 1, "secret"));
        Assert.Equal(-1000, books.Balance(Account.Peer("stripe:profile_1")));
        books.Post("fetches", new FetchEvents.Paid("k", 1, "pi_1"));
        Assert.Equal((1000, -1000), ((int)books.Balance(Account.Session(new("s"))), (int)books.Balance(Account.Card)));
    }

    [Fact]
    public void Projection_supports_every_payments_journal_format()
    {
        var formats = typeof(LedgerProjection)
            .Assembly.GetTypes()
            .Where(type => type.Namespace?.StartsWith("Hyperspace.Actors.Micropayments", StringComparison.Ordinal) == true)
            .SelectMany(type => type.GetProperties(BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic))
            .Where(property => property.PropertyType == typeof(JournalFormat))
            .Select(property => (JournalFormat)property.GetValue(null)!)
            .ToHashSet();
        Assert.True(formats.Count >= 3);

        // Quota totals move no money and are not in the payments journal.
        Assert.Equal(formats, LedgerProjection.Formats.Values.Append(QuotaState.Format).ToHashSet());
    }

    [Fact]
    public void Stream_is_owed_at_its_signed_amount_until_its_cost_is_known()
    {
        var peer = new TwoPeers.Peer(ChannelPair.Payer);
        void PersistEvent(object e) => peer.Journal.Add(("payer-channel-" + ChannelPair.Key, e));
        PersistEvent(new PayerChannelEvents.Proposed(ChannelPair.Payee.PeerId.ToString(), ChannelPair.Terms));
        PersistEvent(new PayerChannelEvents.Confirmed());
        PersistEvent(new PayerChannelEvents.VoucherIssued("s", 100, 100, new SessionId("ses_1")));
        PersistEvent(new PayerChannelEvents.VoucherRaised("s", 100, 200));
        Assert.Equal(-200, Fold(peer).Balance(Account.Peer(ChannelPair.Payee.PeerId.ToString())));
        PersistEvent(new PayerChannelEvents.Resolved("s", Accepted: true, CostMicro: 130));
        var payer = Fold(peer);
        var payee = Fold(
            Payee(
                new PayeeChannelEvents.VoucherTaken("", 0, 200, ByteString.Empty),
                new PayeeChannelEvents.Metered("s", 70, 70),
                new PayeeChannelEvents.Metered("s", 60, 130),
                new PayeeChannelEvents.MeteringEnded("s")
            )
        );
        Assert.Equal(
            (-130, 130, 0),
            (
                (int)payer.Balance(Account.Peer(ChannelPair.Payee.PeerId.ToString())),
                (int)payer.Balance(Account.Session(new("ses_1"))),
                (int)payer.Balance(Account.Channel(ChannelPair.ChannelId))
            )
        );
        Assert.Equal((130, 0, -130), Standing(payee));
    }

    [Fact]
    public void Book_json_keeps_the_legacy_format_with_ids_as_strings()
    {
        const string Earlier =
            """{"$type":"payer","ChannelId":"0x01","Payee":"p","Currency":"USDC","ChainId":5,"Token":"aa","Escrow":"bb","Funded":true,"IsOpen":true,"""
            + """ "IsClosed":false,"DepositMicro":9,"SignedMicro":3,"AcceptedMicro":0,"SpentMicro":0,"SettledMicro":0,"Vouchers":1,"""
            + """ "Flying":[{"RequestId":"r","PriceMicro":3,"SessionId":"ses_1","Memo":null}],"Before":null}""";
        Assert.Equal(Earlier.Replace(" ", "", StringComparison.Ordinal), Book.Parse(Earlier)!.ToJson());
    }

    [Fact]
    public void Out_of_sequence_event_has_no_posting()
    {
        Assert.Null(Postings.FromEvent("payee-channel-0x01", null, new PayeeChannelEvents.Delivered("r")));
        Assert.Null(Postings.FromEvent("payer-channel-k", null, new PayerChannelEvents.Confirmed()));
        Assert.Null(
            Postings.FromEvent(
                "payer-channel-k",
                new PayerBook(new("0x01"), "p", Currency.Usdc, 1, "", "", false),
                new PayerChannelEvents.Resolved("never issued", true)
            )
        );
        Assert.Null(Postings.FromEvent("payee-channel-0x01", null, "something else"));
    }

    [Theory]
    [InlineData(1, -2)]
    [InlineData(1, 0)]
    public void Unbalanced_entry_throws(int debit, int credit) =>
        Assert.Throws<InvalidOperationException>(() =>
            Entry.Create("", new(LineKind.Earned, Account.Income, Currency.Usdc, debit), new EntryLine(LineKind.Earned, Account.Expense, Currency.Usdc, credit))
        );

    [Fact]
    public void Lines_in_different_currencies_do_not_balance_each_other()
    {
        Assert.Throws<InvalidOperationException>(() =>
            Entry.Create("", new(LineKind.Fee, Account.Gas(1), Entry.Wei, 5), new EntryLine(LineKind.Fee, Account.Wallet(1), Currency.Usdc, -5))
        );
        Assert.Null(Entry.Create("", Entry.Transfer(LineKind.Fee, Entry.Wei, 0, Account.Gas(1), Account.Wallet(1))));
        Assert.Equal(2, Entry.Create("", Entry.Transfer(LineKind.Fee, Entry.Wei, (Int128)1 << 100, Account.Gas(1), Account.Wallet(1)))!.Lines.Count);
    }

    [Theory]
    [InlineData(0, 1_000, 0, 1_000)]
    [InlineData(400, 1_000, 400, 600)]
    [InlineData(-400, 1_000, 0, 1_400)]
    [InlineData(1_200, 1_000, 1_200, 0)]
    public void Used_credit_is_the_net_debt(long position, ulong limit, long used, long left)
    {
        var credit = new NetCredit(limit, position);
        Assert.Equal((used, left), ((long)credit.UsedMicro, (long)credit.AvailableMicro));
        Assert.True(credit.Covers((ulong)left));
        Assert.False(credit.Covers((ulong)left + 1));
    }

    private static TwoPeers.Peer Payee(params IEnumerable<object> events)
    {
        var peer = new TwoPeers.Peer(ChannelPair.Payee);
        peer.Journal.AddRange(
            events.Prepend(new PayeeChannelEvents.Opened(ChannelPair.PayerId, ChannelPair.Terms)).Select(e => ("payee-channel-" + ChannelPair.ChannelId, e))
        );
        return peer;
    }

    private static (int Peer, int Channel, int Income) Standing(Books books) =>
        (
            (int)books.Balance(Account.Peer(ChannelPair.Payer.PeerId.ToString())),
            (int)books.Balance(Account.Channel(ChannelPair.ChannelId)),
            (int)books.Balance(Account.Income)
        );

    /// <summary>Posts all events in order. Asserts that each event has a posting and that the lines sum to zero after each event.</summary>
    private static Books Fold(TwoPeers.Peer peer)
    {
        var books = new Books();
        foreach (var (id, evt) in peer.Journal)
        {
            foreach (var one in evt is ChannelBatch batch ? batch.Events : [evt])
            {
                books.Post(id, one);
            }
        }

        return books;
    }

    private sealed class Books
    {
        private readonly Dictionary<string, Book?> _known = [];
        private readonly Dictionary<(Account, Currency), Int128> _balances = [];

        public Int128 Balance(Account account, Currency? currency = null) => _balances.GetValueOrDefault((account, currency ?? Currency.Usdc));

        public void Post(string id, object evt)
        {
            var bookId = Postings.GetBookId(id, evt);
            var posting = Postings.FromEvent(id, _known.GetValueOrDefault(bookId), evt);
            Assert.NotNull(posting);
            _known[bookId] = posting.Book;
            if (posting.Closed is { } closed)
            {
                _known[$"{id}/{closed.ChannelId}"] = closed;
            }

            foreach (var line in posting.Entry?.Lines ?? [])
            {
                var key = (line.Account, line.Currency);
                _balances[key] = _balances.GetValueOrDefault(key) + line.Amount;
            }

            Assert.All(_balances.GroupBy(b => b.Key.Item2), one => Assert.Equal(0, one.Aggregate((Int128)0, (sum, balance) => sum + balance.Value)));
        }
    }
}
