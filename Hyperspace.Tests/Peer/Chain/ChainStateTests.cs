using FsCheck.Xunit;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Chain;

namespace Hyperspace.Tests.Chain;

/// <summary>
/// Checks that each intent is executed at most once, and eventually exactly once, despite lost and duplicated messages, mempool evictions, reorgs and crashes.
/// </summary>
public class ChainStateTests
{
    private static readonly ChainPollingOptions Times = new();

    [ThoroughProperty(400)]
    public void Each_intent_is_eventually_executed_exactly_once(int seed)
    {
        var history = new Simulation(seed);
        for (var step = 0; step < 120; step++)
        {
            history.Step();
        }

        history.Finish();
    }

    [Fact]
    public void Submit_is_idempotent_and_a_different_intent_with_the_same_id_conflicts()
    {
        var state = new ChainState();
        var chains = new SingleChain(2);
        var submit = new ChainCommands.Submit("close-1", SingleChain.Id, "0x" + new string('1', 40), "0xabcd");
        var (evt, _) = state.Decide(submit, chains, DateTimeOffset.UnixEpoch);
        state = state.Apply(evt!);
        Assert.Equal((null, null), state.Decide(submit, chains, DateTimeOffset.UnixEpoch));
        Assert.Equal(ErrorCodes.Conflict, state.Decide(submit with { Data = "0xabce" }, chains, DateTimeOffset.UnixEpoch).Refusal!.Code);
        state = state.Apply(new ChainEvents.Rejected("close-1", "no", DateTimeOffset.UnixEpoch));
        Assert.Equal((null, null), state.Decide(submit, chains, DateTimeOffset.UnixEpoch));
        Assert.Equal(ErrorCodes.Conflict, state.Decide(submit with { To = "0x" + new string('2', 40) }, chains, DateTimeOffset.UnixEpoch).Refusal!.Code);
        Assert.Equal(ChainIntentStatus.Rejected, state.Find("close-1")!.ToView().Status);
    }

    [Theory]
    [InlineData("", "0x1111111111111111111111111111111111111111", "0x", ErrorCodes.InvalidParams)]
    [InlineData("a", "0x11111111111111111111111111111111111111", "0x", ErrorCodes.InvalidParams)]
    [InlineData("a", "1111111111111111111111111111111111111111", "0x", ErrorCodes.InvalidParams)]
    [InlineData("a", "0x1111111111111111111111111111111111111111", "0xabc", ErrorCodes.InvalidParams)]
    [InlineData("a", "0x1111111111111111111111111111111111111111", "hello", ErrorCodes.InvalidParams)]
    public void Malformed_intent_is_rejected(string id, string to, string data, string code) =>
        Assert.Equal(
            code,
            new ChainState().Decide(new ChainCommands.Submit(id, SingleChain.Id, to, data), new SingleChain(2), DateTimeOffset.UnixEpoch).Refusal!.Code
        );

    [Fact]
    public void Intent_for_an_unconfigured_chain_is_rejected_with_a_remedy()
    {
        var refusal = new ChainState()
            .Decide(new ChainCommands.Submit("a", 1, "0x" + new string('1', 40), "0x"), new SingleChain(2), DateTimeOffset.UnixEpoch)
            .Refusal!;
        Assert.Equal(ErrorCodes.ChainNotConfigured, refusal.Code);
        Assert.Contains("chains.json", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Fee_never_exceeds_the_limit_regardless_of_the_reported_gas_price()
    {
        var history = new Simulation(1) { Price = new GasPrice(1_000_000_000_000_000, 1_000_000_000_000_000) };
        history.Submit();
        for (var i = 0; i < 50; i++)
        {
            history.Round();
            history.Advance(TimeSpan.FromMinutes(5));
        }

        Assert.All(history.Journal.OfType<ChainEvents.Signed>(), s => Assert.True(s.MaxFee <= 500_000_000_000 && s.PriorityFee <= s.MaxFee));
        Assert.Single(history.Journal.OfType<ChainEvents.Signed>());
    }

    [Fact]
    public void Stuck_transaction_gets_a_bounded_number_of_fee_bumps_with_the_same_nonce()
    {
        var history = new Simulation(1) { Price = new GasPrice(1, 1) };
        history.Submit();
        for (var i = 0; i < 60; i++)
        {
            history.Round();
            history.Advance(TimeSpan.FromMinutes(5));
        }

        var signed = history.Journal.OfType<ChainEvents.Signed>().ToList();
        Assert.Single(signed.Select(s => s.Nonce).Distinct());
        Assert.InRange(signed.Count, 10, 25);
        Assert.All(signed.Skip(1).Zip(signed, (higher, before) => (higher, before)), p =>
            Assert.True(p.higher.MaxFee * 10 >= p.before.MaxFee * 11 && p.higher.PriorityFee * 10 >= p.before.PriorityFee * 11)
        );
        history.Finish();
    }

    [Fact]
    public void Intent_whose_nonce_was_used_elsewhere_is_rejected_only_after_two_minutes_and_its_confirmations()
    {
        var state = new ChainState();
        var chains = new SingleChain(2);
        var wallet = new FakeWallet();
        var now = DateTimeOffset.UnixEpoch;
        var (submitted, _) = state.Decide(new ChainCommands.Submit("a", SingleChain.Id, "0x" + new string('1', 40), "0x"), chains, now);
        state = state.Apply(submitted!);
        ChainDecision Look(ulong head, ulong count)
        {
            var asked = state.CreateQuery(SingleChain.Id)!;
            var decision = state.Decide(
                asked,
                new ChainQueryResult(
                    head,
                    head - 2,
                    count,
                    count,
                    new GasPrice(1, 1),
                    new Dictionary<string, MinedTransaction>(),
                    asked.Next is null ? null : new GasEstimate("a", 21_000)
                ),
                chains.All[0],
                wallet,
                Times,
                now
            );
            state = decision.Events.Aggregate(decision.State, (s, e) => s.Apply(e));
            return decision;
        }

        Assert.IsType<ChainEvents.Signed>(Assert.Single(Look(100, 0).Events));
        Assert.Empty(Look(101, 1).Events);
        Assert.Empty(Look(140, 1).Events);

        // A reorg freed the nonce: the transaction is resent and the wait restarts.
        now += Times.NonceConflictTime / 4;
        Assert.Equal(["a"], Look(141, 0).Send);
        Assert.Empty(Look(142, 1).Events);
        now += Times.NonceConflictTime - TimeSpan.FromSeconds(1);
        Assert.Empty(Look(142 + 595, 1).Events);
        now += TimeSpan.FromSeconds(1);
        Assert.Empty(Look(143, 1).Events);
        Assert.IsType<ChainEvents.Rejected>(Assert.Single(Look(144, 1).Events));
        Assert.Null(state.CreateQuery(SingleChain.Id));
    }

    [Fact]
    public void Estimated_revert_is_ignored_while_an_earlier_transaction_is_pending()
    {
        var history = new Simulation(1) { Reverts = _ => null };
        history.Submit();
        history.Round();
        history.Submit();
        history.Reverts = _ => "NotYet";
        history.Round();
        Assert.Empty(history.Journal.OfType<ChainEvents.Rejected>());
        history.Reverts = _ => null;
        history.Finish();
        Assert.Equal(2, history.Journal.OfType<ChainEvents.Executed>().Count());
    }

    [Fact]
    public void Estimated_revert_is_ignored_while_a_server_may_lag()
    {
        var history = new Simulation(1) { Reverts = _ => "ChannelNotFound" };
        history.Submit();
        history.Round();
        Assert.Empty(history.Journal.OfType<ChainEvents.Rejected>());
        history.Advance(Times.RevertDelay);
        history.Round();
        Assert.Single(history.Journal.OfType<ChainEvents.Rejected>());
    }

    private sealed class SingleChain(int confirmations) : IChains
    {
        public const ulong Id = 808080;

        public IReadOnlyList<ChainOptions> All { get; } =
        [
            new()
            {
                Name = "model",
                ChainId = Id,
                RpcUrl = new Uri("http://127.0.0.1:1"),
                Token = new ChainToken(new byte[20], "T", "1", "USDC"),
                Confirmations = confirmations,
            },
        ];

        public IChainReader? Find(ulong chainId) => chainId == Id ? new EvmChainReader(All[0], null!) : null;
    }

    /// <summary>A seeded random simulation of a peer and a chain.</summary>
    private sealed class Simulation(int seed)
    {
        private readonly Random _random = new(seed);
        private readonly SingleChain _chains = new(new Random(seed).Next(0, 4));
        private readonly ModelChain _chain = new();
        private readonly FakeWallet _wallet = new();
        private readonly HashSet<string> _executed = [];
        private ChainState _state = new();
        private DateTimeOffset _now = DateTimeOffset.UnixEpoch;
        private int _submitted;

        public List<ChainEvent> Journal { get; } = [];

        public GasPrice Price { get; set; } = new(1_000_000_000, 1_000_000);

        public Func<ChainIntent, string?> Reverts { get; set; } = intent => intent.Id.EndsWith('9') ? "AmountNotIncreasing" : null;

        public void Step()
        {
            switch (_random.Next(12))
            {
                case 0 or 1:
                    Submit(isNew: false);
                    break;
                case 2 or 3 or 4:
                    Round(crash: _random.Next(4), lost: _random.Next(4));
                    break;
                case 5:
                    Restart();
                    break;
                case 6 or 7:
                    _chain.Mine(_random.Next(3));
                    break;
                case 8:
                    _chain.Reorganize(_random.Next(_chains.All[0].Confirmations + 1), () => _random.Next(3) == 0);
                    break;
                case 9:
                    _chain.Evict(_random.Next(10));
                    break;
                case 10:
                    Price = new GasPrice(_random.Next(1, 2_000_000_000), _random.Next(1, 2_000_000));
                    break;
                default:
                    Advance(TimeSpan.FromSeconds(_random.Next(60)));
                    break;
            }

            Check();
        }

        public void Submit(bool isNew = true)
        {
            var id = !isNew && _submitted > 0 && _random.Next(4) == 0 ? _random.Next(_submitted) : _submitted++;
            var submit = new ChainCommands.Submit(
                $"intent-{id}",
                SingleChain.Id,
                "0x" + new string('1', 40),
                "0x" + id.ToString("x8", System.Globalization.CultureInfo.InvariantCulture)
            );
            if (_state.Decide(submit, _chains, _now).Event is { } evt)
            {
                Persist(evt);
            }
        }

        public void Advance(TimeSpan by) => _now += by;

        /// <param name="crash">When to crash: 1 before persisting, 2 after persisting, 3 after sending the first transaction.</param>
        /// <param name="lost">The message to lose: 0 for the transaction, 1 for the node's response.</param>
        public void Round(int crash = 0, int lost = 2)
        {
            if (_state.CreateQuery(SingleChain.Id) is not { } questions)
            {
                return;
            }

            var decision = _state.Decide(
                questions,
                _chain.Query(questions, Price, Reverts, _chains.All[0].Confirmations),
                _chains.All[0],
                _wallet,
                Times,
                _now
            );
            if (crash == 1)
            {
                Restart();
                return;
            }

            _state = decision.State;
            foreach (var evt in decision.Events)
            {
                Persist(evt);
            }

            if (crash == 2)
            {
                Restart();
                return;
            }

            foreach (var id in decision.Send)
            {
                var answer = lost == 0 ? "no answer" : _chain.Send(_state.Find(id)!.Signed[^1].Raw);
                _state = _state.MarkSent(id, _now, lost == 1 ? "no answer" : answer);
                if (crash == 3)
                {
                    Restart();
                    return;
                }
            }
        }

        /// <summary>Runs without further faults until every intent is final, then checks the outcome.</summary>
        public void Finish()
        {
            for (var i = 0; i < 2000 && !_state.Open.IsEmpty; i++)
            {
                Round();
                _chain.Mine(5);
                Advance(TimeSpan.FromSeconds(20));
                Check();
            }

            Assert.Empty(_state.Open);
            foreach (var intent in _state.Intents.Values)
            {
                Assert.Equal(intent.Executed is null ? 0 : 1, _chain.Executed.Count(t => t.IntentId == intent.Id));
                Assert.Single(Journal, e => e.IntentId == intent.Id && e is ChainEvents.Executed or ChainEvents.Rejected && e.IntentId == intent.Id);
            }

            Restart();
            Assert.Empty(_state.Open);
        }

        private void Restart() => _state = Journal.Aggregate(new ChainState(), (state, evt) => state.Apply(evt));

        private void Persist(ChainEvent evt)
        {
            // Round-trip through the serialized form, so that data that the journal cannot store is lost.
            var written = (ChainEvent)ChainJournal.Format.FromBytes(ChainJournal.Format.GetManifest(evt), ChainJournal.Format.ToBytes(evt));
            Journal.Add(written);
            _state = _state.Apply(written);
            if (written is ChainEvents.Signed signed)
            {
                _chain.RecordPersisted(signed);
            }

            if (written is ChainEvents.Executed)
            {
                _executed.Add(written.IntentId);
            }
        }

        private void Check()
        {
            var ids = _chain.Executed.Select(t => t.IntentId).ToList();
            Assert.Equal(ids.Distinct().Count(), ids.Count);
            Assert.Subset(ids.ToHashSet(), _executed);
            var nonces = Journal.OfType<ChainEvents.Signed>().GroupBy(s => s.Nonce);
            Assert.All(nonces, n => Assert.Single(n.Select(s => s.IntentId).Distinct()));
            Assert.All(Journal.OfType<ChainEvents.Signed>().GroupBy(s => s.IntentId), i => Assert.Single(i.Select(s => s.Nonce).Distinct()));
        }
    }
}
