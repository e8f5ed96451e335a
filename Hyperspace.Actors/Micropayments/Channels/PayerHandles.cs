using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>The part of a <see cref="PayerMachine"/> that opens, tops up and closes handles. Changes to the shared deposit take turns.</summary>
internal sealed class PayerHandles(PayerMachine machine)
{
    private static readonly Refusal Busy = new(
        ErrorCodes.Timeout,
        "An earlier change to this payee's channel is still running. Nothing was changed. Try again."
    );

    private bool _isChanging;

    private PayerChannelState State => machine.State;

    private TimeSpan Timeout => machine.Context.Timeouts.QueueTimeout;

    public async Flow<object> HandleAsync(IChannelHandleCommand command)
    {
        var refusal = await ExecuteAsync(command);
        object view = State.FindHandle(command.Handle) is { } handle ? State.ToView(handle) : PayerChannelState.NotOpen;
        return await machine.ReplyAsync(refusal ?? view);
    }

    private async Flow<Refusal?> ExecuteAsync(IChannelHandleCommand command)
    {
        switch (command)
        {
            case ChannelHandleCommands.Open open:
                return await ChangeAsync(() => OpenAsync(open));
            case ChannelHandleCommands.TopUp topUp:
                return await ChangeAsync(() => TopUpAsync(topUp));
            case ChannelHandleCommands.Close close:
                return await CloseAsync(close);
            case ChannelHandleCommands.Get get:
                return State.CheckHandleAccess(get.Handle, get.TokenId);
            default:
                return null;
        }
    }

    private async Flow<Refusal?> ChangeAsync(Func<Flow<Refusal?>> change)
    {
        if (await machine.Outcomes.ReconcileAsync() is { } failure)
        {
            return failure;
        }

        await machine.UntilAsync(() => !_isChanging && !machine.Deposits.IsBusy && !State.IsClosing, Timeout);
        if (_isChanging || State.IsClosing)
        {
            return Busy;
        }

        _isChanging = true;
        var refusal = await change();
        _isChanging = false;
        return refusal;
    }

    private async Flow<Refusal?> OpenAsync(ChannelHandleCommands.Open open)
    {
        if (State.FindHandle(open.Handle) is not null)
        {
            return null;
        }

        var micro = open.Budget.MicroUnits;
        var hasDeposit = open.ChainId is not null;
        var canShare = State.IsOpen && micro > 0 && (!hasDeposit || (State.Funded && State.Terms!.ChainId == open.ChainId));
        Refusal? refusal;
        if (canShare)
        {
            refusal = await CoverAsync(budgetMicro: micro, addedMicro: micro, hasDeposit);
        }
        else
        {
            refusal = await machine.Deposits.OpenAsync(new(open.ChannelKey, open.Budget, open.ChainId) { TokenId = open.TokenId }) as Refusal;
        }

        if (refusal is null && State.IsOpen)
        {
            machine.Append(new ChannelHandle(open.Handle, State.ToView().ChannelId!.Value, micro, hasDeposit, open.TokenId));
        }

        return refusal;
    }

    private async Flow<Refusal?> TopUpAsync(ChannelHandleCommands.TopUp topUp)
    {
        if (State.FindHandle(topUp.Handle) is not { IsClosed: false } handle)
        {
            return PayerChannelState.NotOpen;
        }

        var budget = Math.Min(handle.BudgetMicro + topUp.Amount.MicroUnits, Amount.MaxMicroUnits);
        var refusal = await CoverAsync(budget, topUp.Amount.MicroUnits, handle.HasDeposit);
        if (refusal is null)
        {
            // Payments may have changed the handle in the meantime.
            machine.Append(State.FindHandle(topUp.Handle)! with { BudgetMicro = budget });
        }

        return refusal;
    }

    /// <summary>Raises the deposit for a new or larger budget. Budgets on credit are not added up, so an abandoned handle holds no credit.</summary>
    private async Flow<Refusal?> CoverAsync(ulong budgetMicro, ulong addedMicro, bool hasDeposit)
    {
        var target = State.UsesEscrow ? Math.Min(State.GetPromisedMicro(), State.DepositMicro) + addedMicro : budgetMicro;
        if (target <= State.DepositMicro)
        {
            return null;
        }

        if (State.UsesEscrow && !hasDeposit)
        {
            var cause = $"The channel to this payee uses an escrow, whose deposit does not cover {State.ToAmount(addedMicro)}.";
            return machine.Deposits.IsAutomatic ? null : new Refusal(ErrorCodes.Conflict, $"{cause} Open it with 'chain' to deposit more.");
        }

        return await machine.Deposits.TopUpAsync(new(State.ChannelKey, target)) as Refusal;
    }

    private async Flow<Refusal?> CloseAsync(ChannelHandleCommands.Close close)
    {
        if (State.FindHandle(close.Handle) is not { } handle)
        {
            return PayerChannelState.NotOpen;
        }

        if (close.TokenId is not null && close.TokenId != handle.TokenId)
        {
            return new Refusal(ErrorCodes.OperationDenied, "A token can close only a channel that it opened. Ask the user to close this channel.");
        }

        machine.Append(handle.IsClosed ? null : handle with { IsClosed = true });
        await machine.UntilAsync(() => State.GetInFlightMicro(handle) == 0, Timeout);

        // Closing a credit channel would move no money, and would end the refunds of running calls. A token pays no gas.
        var returnsDeposit = close.TokenId is null && IsDepositUnused(handle.ChannelId);
        if (!returnsDeposit)
        {
            return null;
        }

        return await ChangeAsync(() => ReturnDepositAsync(handle.ChannelId));
    }

    private async Flow<Refusal?> ReturnDepositAsync(ChannelId id)
    {
        // The deposit may have come into use while this change waited for its turn.
        if (!IsDepositUnused(id))
        {
            return null;
        }

        return await machine.Closing.CloseAsync(new(State.ChannelKey, id)) as Refusal;
    }

    private bool IsDepositUnused(ChannelId id) =>
        State is { Funded: true, IsClosing: false, InFlight.IsEmpty: true }
        && State.IsOpenChannel(id)
        && !State.GetOpenHandles().Any()
        && State.Handles.OldestFirst.Any(entry => entry.Value.HasDeposit && entry.Value.ChannelId == id);
}
