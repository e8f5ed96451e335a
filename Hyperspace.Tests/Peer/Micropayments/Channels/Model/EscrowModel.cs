using Hyperspace.Actors.Micropayments.Chain;

namespace Hyperspace.Tests.Micropayments.Channels.Model;

/// <summary>
/// A model of either escrow contract, both token balances and a chain with reorganizations. Each transaction is one block. The last <see cref="Reorganisable"/>
/// blocks can be undone, and their transactions are then mined again, possibly in a different order.
/// </summary>
internal sealed class EscrowModel(ulong payerTokens, ReadOnlyMemory<byte> payer, ReadOnlyMemory<byte> payee, ReadOnlyMemory<byte> token, bool isBatch)
{
    public const int Reorganisable = 2;
    public const int Grace = 6;
    private const ulong BlockSeconds = EscrowCalls.CloseGraceSeconds / Grace;
    private readonly List<(State Before, Transaction Mined, bool Reverted)> _blocks = [];
    private readonly List<Transaction> _waiting = [];
    private readonly HashSet<string> _intents = new(StringComparer.Ordinal);
    private int _final;

    public enum Kind
    {
        Open,
        TopUp,
        Settle,
        Close,
        RequestClose,
        Withdraw,
        Pass,
    }

    /// <param name="Intent">The intent ID. Each intent is submitted only once.</param>
    /// <param name="Kind">The contract operation.</param>
    /// <param name="Micro">The amount to deposit, or the voucher's cumulative amount.</param>
    public sealed record Transaction(string Intent, Kind Kind, ulong Micro);

    public State Now { get; private set; } = new(payerTokens, 0, false, 0, 0, 0, false);

    public bool IsQuiet => _waiting.Count == 0;

    /// <summary>The time of the latest block, in seconds.</summary>
    public ulong Time => (ulong)_blocks.Count * BlockSeconds;

    public readonly record struct State(ulong Payer, ulong Payee, bool Opened, ulong Deposit, ulong Settled, int CloseRequestedAt, bool Finalized)
    {
        /// <summary>The total of all deposits, which no refund lowers.</summary>
        public ulong Deposited { get; init; }

        public ulong Refunds { get; init; }

        public ulong Held => Opened && !Finalized ? Deposit - Settled : 0;
    }

    public void Send(Transaction transaction)
    {
        if (_intents.Add(transaction.Intent))
        {
            _waiting.Add(transaction);
        }
    }

    /// <summary>Mines one pending transaction. A reverted transaction does not change the state.</summary>
    public void Mine(Random random)
    {
        if (_waiting.Count == 0)
        {
            return;
        }

        // An account's transactions are executed in the order of their nonces.
        var payees = _waiting.Find(t => IsPayees(t.Kind));
        var payers = _waiting.Find(t => !IsPayees(t.Kind));
        var mined = payees is not null && (payers is null || random.Next(2) == 0) ? payees : payers!;
        _waiting.Remove(mined);
        Add(mined);
    }

    public void Reorganise(Random random)
    {
        for (var undo = random.Next(1, Reorganisable + 1); undo > 0 && _blocks.Count > _final; undo--)
        {
            var (before, mined, _) = _blocks[^1];
            _blocks.RemoveAt(_blocks.Count - 1);
            Now = before;
            if (mined.Intent.Length > 0)
            {
                _waiting.Insert(0, mined);
            }
        }
    }

    /// <summary>Mines an empty block to advance time.</summary>
    public void Pass() => Add(new Transaction("", Kind.Pass, 0));

    /// <summary>Returns whether an intent reverted in a finalized block.</summary>
    public bool HasReverted(string intent) => _blocks.Take(_final).Any(block => block.Mined.Intent == intent && block.Reverted);

    /// <summary>Returns whether an intent is in a finalized block.</summary>
    public bool IsFinal(string intent) => _blocks.Take(_final).Any(block => block.Mined.Intent == intent);

    /// <summary>Mines empty blocks until every mined transaction is final.</summary>
    public void Confirm()
    {
        for (var i = 0; i < Reorganisable; i++)
        {
            Pass();
        }
    }

    /// <summary>Returns the payee's reading. With our own escrow, the payee must also tolerate unconfirmed state.</summary>
    public EscrowChannel? Read() => isBatch ? ReadConfirmed() : Read(Now, _blocks.Count);

    public EscrowChannel? ReadConfirmed() => Read(_final < _blocks.Count ? _blocks[_final].Before : Now, _final);

    private EscrowChannel? Read(State state, int block) =>
        state.Deposit > 0 || state.Refunds > 0
            ? new EscrowChannel(payer, payee, token, new byte[20], state.Deposit, state.Settled, (ulong)state.CloseRequestedAt * BlockSeconds, state.Finalized)
            {
                RefundNonce = state.Refunds,
                BlockTime = (ulong)block * BlockSeconds,
            }
            : null;

    /// <summary>Returns the unclaimed funds to the payer. The batch escrow lowers the deposit and keeps the channel usable.</summary>
    private State Release(State state) =>
        (isBatch ? state with { Deposit = state.Settled, CloseRequestedAt = 0 } : state with { Finalized = true }) with
        {
            Payer = state.Payer + state.Held,
        };

    private static bool IsPayees(Kind kind) => kind is Kind.Settle or Kind.Close;

    private void Add(Transaction mined)
    {
        var (before, after) = (Now, Execute(mined));
        _blocks.Add((before, mined, after == before));
        _final = Math.Max(_final, _blocks.Count - Reorganisable);
        Now = after;
    }

    private State Execute(Transaction t)
    {
        var live = Now is { Opened: true, Finalized: false };
        switch (t.Kind)
        {
            case Kind.Open when !Now.Opened && t.Micro <= Now.Payer:
                return Now with { Opened = true, Deposit = t.Micro, Deposited = t.Micro, Payer = Now.Payer - t.Micro };
            case Kind.TopUp when live && t.Micro <= Now.Payer:
                return Now with
                {
                    Deposit = Now.Deposit + t.Micro,
                    Payer = Now.Payer - t.Micro,
                    Deposited = Now.Deposited + t.Micro,
                    CloseRequestedAt = isBatch ? Now.CloseRequestedAt : 0,
                };
            case Kind.Settle when live && t.Micro > Now.Settled && t.Micro <= Now.Deposit:
                return Now with { Settled = t.Micro, Payee = Now.Payee + t.Micro - Now.Settled };
            case Kind.Close when live && t.Micro <= Now.Deposit:
                var settled = Math.Max(Now.Settled, t.Micro);
                return Release(Now with { Settled = settled, Payee = Now.Payee + settled - Now.Settled, Refunds = Now.Refunds + 1 });
            case Kind.RequestClose when live && Now.CloseRequestedAt == 0:
                return Now with { CloseRequestedAt = _blocks.Count };
            case Kind.Withdraw when live && Now.CloseRequestedAt > 0 && _blocks.Count >= Now.CloseRequestedAt + Grace:
                return Release(Now);
            default:
                return Now;
        }
    }
}
