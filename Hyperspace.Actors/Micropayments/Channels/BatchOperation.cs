using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>The next step of an operation on the <c>batch-settlement</c> escrow. Exactly one member is set.</summary>
/// <param name="Result">The result, if no transaction is needed or possible.</param>
/// <param name="Calls">The calls that are still needed, without the payee's signatures. Any account can send them.</param>
/// <param name="PayerCall">The call data of a transaction that only the payer's wallet can send.</param>
internal sealed record BatchStep(EscrowResult? Result = null, BatchCalls? Calls = null, byte[]? PayerCall = null)
{
    /// <summary>The step of a completed operation.</summary>
    public static BatchStep Done { get; } = new(new EscrowResult(null));
}

/// <summary>
/// An operation on channels of the <c>batch-settlement</c> escrow that have the same receiver and token. The next step depends only on the escrow's state.
/// An operation therefore needs no journal and does not rely on a relay's response. This type does no I/O.
/// </summary>
/// <param name="Name">The operation's name in messages.</param>
/// <param name="Channels">The channels.</param>
internal abstract record BatchOperation(string Name, IReadOnlyList<EscrowTarget> Channels)
{
    /// <summary>The terms of the first channel.</summary>
    public ChannelTerms Terms => Channels[0].Terms;

    /// <summary>Returns the operation's next step, given the escrow's state.</summary>
    public abstract BatchStep Decide(BatchState state);

    /// <summary>
    /// Returns whether the pending step took effect or became obsolete between two states of the escrow. Changes that another party can cause at will, such
    /// as deposits, do not count. A payer could otherwise postpone a claim until its withdrawal delay has passed.
    /// </summary>
    public virtual bool HasProgressed(BatchState before, BatchState after) => before.First.CloseRequestedAt != after.First.CloseRequestedAt;

    /// <summary>Executes a signed deposit.</summary>
    /// <param name="Channel">The channel.</param>
    /// <param name="Authorization">The signed deposit.</param>
    /// <param name="Voucher">The payer's voucher for a facilitator, or null if this peer is the payer.</param>
    /// <param name="MinDepositMicro">
    /// The minimum total deposit that proves success. A used authorization is not proof, because a payer can use it up without depositing.
    /// </param>
    public sealed record Deposit(EscrowTarget Channel, BatchDeposit Authorization, Voucher? Voucher, ulong MinDepositMicro)
        : BatchOperation("deposit", [Channel])
    {
        /// <summary>The authorization's EIP-3009 nonce.</summary>
        public byte[] Nonce => BatchContract.GetDepositNonce(ChannelIds.Compute(Terms), Authorization.Salt.Span);

        public override bool HasProgressed(BatchState before, BatchState after) => before.IsDepositUsed != after.IsDepositUsed;

        public override BatchStep Decide(BatchState state) =>
            state switch
            {
                { IsDepositUsed: true } when state.First.Deposit >= MinDepositMicro => BatchStep.Done,
                { IsDepositUsed: true } => Fail(
                    $"The authorization was used or canceled, but the channel holds {Format(state.First.Deposit)} instead of {Format(MinDepositMicro)}."
                ),
                _ when state.First.BlockTime >= Authorization.ValidBefore => Fail(
                    $"The deposit of {Format(Authorization.AmountMicro)} expired before it reached the chain. No tokens moved."
                ),
                _ => new(Calls: new BatchCalls { Terms = Terms, Deposit = Authorization }),
            };
    }

    /// <summary>Claims earnings, transfers them to the receiver, and optionally refunds unspent funds of the first channel.</summary>
    /// <param name="Claims">The claims, each for a different channel.</param>
    /// <param name="Refunds">Whether to refund the unspent funds beyond the claim's <see cref="EscrowClaim.RemainingMicro"/>.</param>
    public sealed record Payout(IReadOnlyList<EscrowClaim> Claims, bool Refunds = false)
        : BatchOperation(Refunds ? "refund" : "claim", [.. Claims.Select(claim => claim.Channel)])
    {
        public override BatchStep Decide(BatchState state)
        {
            var calls = new BatchCalls { Terms = Terms };
            foreach (var (claim, channel) in Claims.Zip(state.Channels))
            {
                // After a withdrawal the voucher can exceed the deposit. The contract would reject it, so claim the part that is left.
                var total = (ulong)UInt128.Min(claim.TotalMicro, channel.Deposit);
                if (total > channel.Settled)
                {
                    calls.Claims.Add(
                        new BatchClaim
                        {
                            Terms = claim.Channel.Terms,
                            Voucher = claim.Voucher,
                            TotalMicro = total,
                        }
                    );
                }
            }

            // A relay can send the refund without the claim, so the signed amount itself must exclude all earnings.
            var first = state.First;
            var unspent = first.Deposit - UInt128.Clamp(Claims[0].TotalMicro, first.Settled, first.Deposit);
            if (Refunds && unspent > Claims[0].RemainingMicro)
            {
                calls.Refund = new BatchRefund { AmountMicro = ulong.CreateSaturating(unspent - Claims[0].RemainingMicro), Nonce = first.RefundNonce };
            }

            calls.Settle = calls.Claims.Count > 0 || first.AwaitingPayout > 0;
            return calls.Settle || calls.Refund is not null ? new(Calls: calls) : Finish(state);
        }

        public override bool HasProgressed(BatchState before, BatchState after) =>
            before.Channels.Zip(after.Channels, (a, b) => a.Settled != b.Settled || a.RefundNonce != b.RefundNonce || b.Deposit < a.Deposit).Contains(true)
            || (before.PaidOut != after.PaidOut && Decide(before).Calls is { Claims.Count: 0, Refund: null });

        /// <summary>Returns the earnings that justify the gas cost of the next step. For a channel's first refund, its earlier claims also count.</summary>
        public UInt128 GetEarnedMicro(BatchState state) =>
            Claims
                .Zip(state.Channels, (claim, channel) => UInt128.Clamp(claim.TotalMicro, channel.Settled, channel.Deposit) - channel.Settled)
                .Aggregate(
                    Refunds && state.First.RefundNonce == 0 ? UInt128.Max(state.First.Settled, state.First.AwaitingPayout) : state.First.AwaitingPayout,
                    (sum, micro) => sum + micro
                );

        private BatchStep Finish(BatchState state) =>
            Claims.Zip(state.Channels).FirstOrDefault(pair => pair.Second.Settled < pair.First.TotalMicro) is ({ } claim, var channel)
                ? Fail(
                    $"Channel {claim.Channel.Id} covers only {Format(channel.Settled)} of the claimed {Format(claim.TotalMicro)}, because the payer withdrew "
                        + "the rest. The covered amount was paid out."
                )
                : BatchStep.Done;
    }

    /// <summary>Starts the withdrawal delay for all unclaimed funds.</summary>
    public sealed record StartWithdrawal(EscrowTarget Channel) : BatchOperation("withdrawal request", [Channel])
    {
        public override BatchStep Decide(BatchState state) =>
            state.First is { CloseRequestedAt: 0 } channel && channel.Deposit > channel.Settled
                ? new(PayerCall: BatchContract.InitiateWithdraw(Terms, channel.Deposit - channel.Settled))
                : BatchStep.Done;
    }

    /// <summary>Withdraws the unclaimed funds after the delay.</summary>
    public sealed record FinishWithdrawal(EscrowTarget Channel) : BatchOperation("withdrawal", [Channel])
    {
        public override BatchStep Decide(BatchState state) =>
            state.First switch
            {
                var channel when channel.Deposit == channel.Settled => BatchStep.Done,
                { CloseRequestedAt: 0 } channel => Fail(
                    $"No withdrawal is pending for the {Format(channel.Deposit - channel.Settled)} in channel {Channel.Id}. Start a withdrawal first."
                ),
                var channel when channel.BlockTime < channel.WithdrawableAt => new(
                    EscrowResult.Pending(
                        $"The withdrawal delay ends in {channel.WithdrawableAt - channel.BlockTime} s. The deposit stays in the escrow until then."
                    )
                ),
                _ => new(PayerCall: BatchContract.FinalizeWithdraw(Terms)),
            };
    }

    private static BatchStep Fail(string message) => new(EscrowResult.Failed(message));

    /// <summary>Converts an on-chain amount for display in a message.</summary>
    public static Amount Format(UInt128 micro) => Amount.MicroUsdc((ulong)UInt128.Min(micro, Amount.MaxMicroUnits));
}
