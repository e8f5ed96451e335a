using Google.Protobuf;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// Makes all decisions of one outgoing channel, without I/O. Its inputs are commands, results of effects, completed writes and the time. Its outputs are
/// replies, events and <see cref="Effects"/>. <see cref="PayerChannelActor"/> drives it in a peer, and the conservation tests drive it in a simulation.
/// </summary>
internal sealed class PayerMachine : ChannelMachine<PayerChannelState>
{
    private const int MaxPayeeTextLength = 500;

    public PayerMachine(ChannelKey key, PayerContext context)
        : base(new PayerChannelState(key) { Window = context.Options.VoucherWindow }, (state, e) => state.Apply(e))
    {
        Context = context;
        Vouchers = new(this);
        Outcomes = new(this);
        Deposits = new(this);
        Closing = new(this);
        Handles = new(this);
        Statements = new(this);
    }

    public PayerContext Context { get; }

    public PayerVouchers Vouchers { get; }

    public PayerOutcomes Outcomes { get; }

    public PayerDeposits Deposits { get; }

    public PayerClosing Closing { get; }

    public PayerHandles Handles { get; }

    public PayerStatements Statements { get; }

    /// <summary>The effects that the driver has not started yet.</summary>
    public Queue<PayerEffect> Effects { get; } = new();

    /// <summary>The current time, in Unix seconds.</summary>
    public ulong Now => (ulong)Context.Time.GetUtcNow().ToUnixTimeSeconds();

    /// <summary>Returns the refusal for a failed request to the payee. The action is a phrase that follows "Could not".</summary>
    public static Refusal Explain(Refusal failure, string action) =>
        failure.Code == ErrorCodes.OperationDenied
            ? new(failure.Code, $"The payee denied the request. Nothing was signed or paid. Reason: {Truncate(failure.Message)}")
            : new(ErrorCodes.PeerUnreachable, $"Could not {action}. Nothing was signed or paid. Try again. Reason: {failure.Message}");

    /// <summary>Shortens text that the payee chose.</summary>
    public static string Truncate(string text) => Truncation.ToLength(text, MaxPayeeTextLength);

    /// <summary>Starts a command. Returns its reply, or null if the command has none.</summary>
    public Flow<object>? Handle(IPayerChannelMessage command)
    {
        switch (command)
        {
            case PayerChannelCommands.ConfirmOpening confirm:
                Outcomes.ConfirmOpening(confirm);
                return null;
            case DepositCommands.Resume:
                Deposits.IsReportDue = true;
                return null;
            default:
                return HandleRequest(command);
        }
    }

    private Flow<object> HandleRequest(IPayerChannelMessage command)
    {
        return command switch
        {
            PayerChannelCommands.Pay pay => Vouchers.PayAsync(pay),
            PayerChannelCommands.ReportOutcome report => Outcomes.ReportAsync(report),
            MeteringCommands.Raise raise => Vouchers.RaiseAsync(raise),
            MeteringCommands.EndStream end => Outcomes.EndAsync(end.RequestId, State.Resolve(end)),
            MeteringCommands.AbandonStream abandon => ReplyAsync(State.ToView(), State.Decide(abandon)),
            PayerChannelCommands.GetVoucher get => GetVoucherAsync(get),
            PayerChannelCommands.Resolve resolve => Outcomes.ResolveAsync(resolve),
            PayerChannelCommands.ApplyRefund refund => Outcomes.ApplyAsync(refund),
            PayerChannelCommands.Abandon abandon => Outcomes.AbandonAsync(abandon),
            PayerChannelCommands.Open open => Deposits.OpenAsync(open),
            PayerChannelCommands.TopUp topUp => Deposits.TopUpAsync(topUp),
            PayerChannelCommands.Close close => Closing.CloseAsync(close),
            IChannelHandleCommand handle => Handles.HandleAsync(handle),
            PayerChannelCommands.Get => ReplyAsync(State.ToView()),
            PayerChannelCommands.GetHistory => ReplyAsync(State.GetHistory()),
            _ => throw new ArgumentException($"Unexpected command {command.GetType().Name} for a payer channel.", nameof(command)),
        };
    }

    private async Flow<object> GetVoucherAsync(PayerChannelCommands.GetVoucher get)
    {
        // If the result overtook its claim, the payer would end with both the result and the refund.
        if (get.FetchesResult && State.HasOpenClaim(get.RequestId))
        {
            await Outcomes.GetAsync(get.RequestId, includesRefunds: true);
            if (State.HasOpenClaim(get.RequestId))
            {
                return new Refusal(ErrorCodes.PaymentPending, "A refund was requested for this call, and the seller has not decided it yet.");
            }
        }

        return await Vouchers.GetAsync(get.RequestId);
    }

    /// <summary>Emits an effect and returns its result.</summary>
    public Flow<object> RunAsync(PayerEffect effect)
    {
        Effects.Enqueue(effect);
        return effect.Result;
    }

    /// <summary>Calls the payee.</summary>
    public async Flow<Reply<T>> CallAsync<T>(IMessage request)
        where T : class => Reply<T>.FromMessage(await RunAsync(new PayerEffect.Call(request)));

    /// <summary>Adds the channel to the list of this peer's channels. Returns null on success.</summary>
    public async Flow<Refusal?> ListAsync()
    {
        var command = new ChannelListCommands.AddPayer(State.ChannelKey);
        var result = await RunAsync(new PayerEffect.UpdateList(command));
        return result as Refusal;
    }

    /// <summary>Returns the delay after a number of earlier retries.</summary>
    public TimeSpan GetBackoff(int retries) => ExponentialBackoff.GetDelay(Context.Timeouts.MinBackoff, retries, Context.Timeouts.MaxBackoff);

    public void Log(string message, bool isWarning = false) => Effects.Enqueue(new PayerEffect.Log(message, isWarning));

    /// <summary>Sets or clears the problem that delays a deposit or its return.</summary>
    public void SetProblem(string? problem)
    {
        if (problem is not null && problem != State.Problem)
        {
            Log(problem, isWarning: true);
        }

        State = State with { Problem = problem };
    }

    public override void Append(object? evt)
    {
        var before = State;
        base.Append(evt);

        var changeMicro = GetSpendingChangeMicro(evt, before, State);
        Context.Spending.Record((ulong)Math.Max(changeMicro, 0));
        if (changeMicro < 0)
        {
            // A crash before the write would repeat the event and credit the amount twice.
            Written.OnCompleted(() => Context.Spending.Refund((ulong)-changeMicro));
        }
    }

    protected override void Advance()
    {
        Vouchers.Advance();
        Deposits.Advance();
        Closing.Advance();
        Outcomes.Advance();
    }

    // Returns the amount that an event adds to the daily spending, or a negative amount to credit.
    // An amount counts toward the daily limit before its voucher is signed. A payee can still claim a voucher that it refused or refunded earlier.
    private static long GetSpendingChangeMicro(object? evt, PayerChannelState before, PayerChannelState after)
    {
        return evt switch
        {
            PayerChannelEvents.Resolved => GetCountedMicro(after) - GetCountedMicro(before),
            PayerChannelEvents.Refunded or PayerChannelEvents.Closed or PayerChannelEvents.EarlierClosed => GetCommittedChange(),
            ChannelBatch => Math.Max(GetCommittedChange(), 0),
            _ => 0,
        };

        long GetCommittedChange() => after.GetCommittedMicro() - before.GetCommittedMicro();

        static long GetCountedMicro(PayerChannelState state) => (long)(state.AcceptedMicro + state.InFlightMicro);
    }
}
