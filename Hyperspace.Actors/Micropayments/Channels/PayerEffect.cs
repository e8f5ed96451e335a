using Google.Protobuf;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>An I/O operation that a <see cref="PayerMachine"/> requests and its driver executes. Amounts are in micro-units.</summary>
/// <remarks>
/// A failed effect completes with a refusal, and a successful effect with the type that its summary names. If the summary names no type, any result other
/// than a refusal means success.
/// </remarks>
internal abstract record PayerEffect
{
    /// <summary>The flow that the driver completes with the result.</summary>
    public Flow<object> Result { get; } = new();

    /// <summary>Calls the payee's <c>channel.*</c> method for a request. Returns the response.</summary>
    public sealed record Call(IMessage Request) : PayerEffect;

    /// <summary>Sends a command to the actor that lists this peer's channels, and waits for its acknowledgment.</summary>
    public sealed record UpdateList(object Command) : PayerEffect;

    /// <summary>Extends the lease on the daily spending limit.</summary>
    /// <param name="Micro">The amount that the lease must cover.</param>
    public sealed record Refill(ulong Micro) : PayerEffect;

    /// <summary>Reserves an automatic deposit that raises the unspent balance to a target. Returns a <see cref="DepositPlan"/>.</summary>
    /// <param name="State">The channel's current state.</param>
    /// <param name="Offers">The escrows that the payee accepts.</param>
    /// <param name="PriceMicro">The price of the payment that needs the deposit.</param>
    /// <param name="TargetMicro">The desired unspent balance after the deposit.</param>
    public sealed record Plan(PayerChannelState State, ChannelTermsReply Offers, ulong PriceMicro, ulong TargetMicro) : PayerEffect;

    /// <summary>Selects the escrow for a manual deposit. Returns a <see cref="DepositPlanner.Source"/>.</summary>
    /// <param name="Offers">The escrows that the payee accepts.</param>
    /// <param name="Micro">The amount to deposit.</param>
    public sealed record SelectEscrow(ChannelTermsReply Offers, ulong Micro) : PayerEffect;

    /// <summary>Calls <see cref="IEscrow.DepositAsync"/>. Returns an <see cref="EscrowResult"/>.</summary>
    /// <param name="Terms">The channel's terms.</param>
    /// <param name="FromMicro">The channel's total deposit before the operation.</param>
    /// <param name="ToMicro">The channel's total deposit after the operation.</param>
    /// <param name="ValidBefore">The expiry of the token authorization, in Unix seconds.</param>
    public sealed record Deposit(ChannelTerms Terms, ulong FromMicro, ulong ToMicro, ulong ValidBefore) : PayerEffect;

    /// <summary>Starts or finishes a withdrawal. Returns an <see cref="EscrowResult"/>.</summary>
    /// <param name="Terms">The channel's terms.</param>
    /// <param name="IsStart">True to start the withdrawal delay; false to collect the funds after the delay.</param>
    /// <param name="Attempt">The attempt number. Increase it to retry after a failure.</param>
    public sealed record Withdraw(ChannelTerms Terms, bool IsStart, int Attempt) : PayerEffect;

    /// <summary>Reads a channel's confirmed state. Returns an <see cref="Chain.EscrowChannel"/> if the escrow has a record.</summary>
    public sealed record ReadEscrow(ChannelTerms Terms) : PayerEffect;

    /// <summary>Returns the hash of a channel's latest transaction as a string, if recent logs show it.</summary>
    public sealed record FindTransaction(ChannelTerms Terms) : PayerEffect;

    /// <summary>Loads the session that paid, and makes it check for a refund without waiting for its next poll.</summary>
    public sealed record NotifySession(SessionId SessionId, string RequestId) : PayerEffect;

    /// <summary>Writes a message to the peer's log.</summary>
    public sealed record Log(string Message, bool IsWarning = false) : PayerEffect;
}
