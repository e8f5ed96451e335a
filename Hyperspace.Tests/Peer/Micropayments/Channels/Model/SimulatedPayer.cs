using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Micropayments.Channels.Model;

/// <summary>Drives the production <see cref="PayerMachine"/> as its actor does, with a journal and a clock that the test controls.</summary>
internal sealed class SimulatedPayer : TimeProvider, IQuotaLease
{
    private static readonly PeerOptions Options = new()
    {
        DataDirectory = "",
        ChannelDepositMicro = ChannelPair.DepositMicro,
        Deposits = new() { IdleTimeout = TimeSpan.FromMinutes(10) },
    };

    private readonly PayerContext _context;
    private readonly Action<PayerEffect, Action<object>> _execute;
    private PayerMachine _machine = null!;
    private PayerChannelState _durable;
    private List<object>? _writing;
    private TimeSpan _clock;

    public SimulatedPayer(PayerChannelState first, bool deposits, Func<ulong, Voucher> sign, Action<PayerEffect, Action<object>> execute)
    {
        (_durable, _execute) = (first, execute);
        _context = new(ChannelPair.Payer, Options, new(), this, () => new byte[32], this, _ => deposits, _ => deposits)
        {
            Sign = (_, micro) => micro <= SignedMicro ? sign(micro) : throw new InvalidOperationException("A voucher was signed before it was persisted"),
            ReadRefund = (record, _, _) => CallRefund.Parser.ParseFrom(record),
        };
    }

    public PayerChannelState State => _machine.State;

    /// <summary>The highest voucher amount in the journal.</summary>
    public ulong SignedMicro { get; private set; }

    /// <summary>The amount that counts toward the daily limit.</summary>
    public long CountedMicro { get; private set; }

    /// <summary>The number of commands since the last restart that have no reply.</summary>
    public int Unanswered { get; private set; }

    public bool IsWriting => _writing is not null;

    public override DateTimeOffset GetUtcNow() => DateTimeOffset.UnixEpoch.AddDays(1) + _clock;

    /// <summary>Loses everything but the journal. The write in progress may have reached the journal.</summary>
    public void Restart(bool completesWrite = false, bool isReconciled = false)
    {
        Persist(completesWrite ? _writing : null);
        _context.Reconciled.Clear();
        if (isReconciled)
        {
            _context.Reconciled[ChannelPair.Key] = true;
        }

        (_machine, Unanswered) = (new(ChannelPair.Key, _context) { State = _durable }, 0);
        Run(_machine.Outcomes.Start);
        Run(_machine.Outcomes.StartQueries);
    }

    public void Send(IPayerChannelMessage command, Action<object>? onReply = null) => Run(() => _ = SendAsync(command, onReply));

    public void Wait(TimeSpan time)
    {
        _clock += time;
        Run(() => { });
    }

    public void Write()
    {
        if (IsWriting)
        {
            Persist(_writing);
            Run(_machine.EndWrite);
        }
    }

    public bool TryTake(ulong units)
    {
        Record(units);
        return true;
    }

    public bool Covers(ulong units) => true;

    public void Refund(ulong units) => CountedMicro -= (long)units;

    public void Record(ulong units) => CountedMicro += (long)units;

    private async Flow SendAsync(IPayerChannelMessage command, Action<object>? onReply)
    {
        Unanswered++;
        var reply = await _machine.Handle(command)!;
        Unanswered--;
        onReply?.Invoke(reply);
    }

    private void Persist(List<object>? events)
    {
        _writing = null;
        foreach (var evt in events ?? [])
        {
            _durable = _durable.Apply(evt);
            SignedMicro = Math.Max(SignedMicro, _durable.SignedMicro);
        }
    }

    private void Run(Action input)
    {
        var machine = _machine;
        machine.Clock = _clock;
        input();
        _writing = machine.Settle() ?? _writing;
        while (machine.Effects.TryDequeue(out var effect))
        {
            _execute(effect, result => Run(machine == _machine ? () => effect.Result.Complete(result) : () => { }));
        }
    }
}
