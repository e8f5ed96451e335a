using System.Text.Json;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;
using Hyperspace.Host.Api.Methods;
using ModelContextProtocol.Protocol;
using ChannelId = Hyperspace.Contracts.Micropayments.ChannelId;
using Tool = ModelContextProtocol.Protocol.Tool;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// The <c>pay</c> MCP tool, which pays a peer from the run's budget over a payment channel. If the client does not receive the result, repeating the call
/// returns the outcome without paying again.
/// </summary>
internal sealed class PayPeer(AgentCaller caller) : AgentTool(Definition, caller)
{
    private const int MaxMemoLength = 256;

    public static readonly Tool Definition = Define(
        "pay",
        "Pay a peer from the budget, only when the user asks.",
        """
        {"type":"object","properties":{
        "to":{"type":"string","description":"Peer ID"},
        "amount":{"type":"number","description":"USDC"},
        "reason":{"type":"string"},
        "unfinished":{"type":"string","description":"Token to retry a payment"}
        },"required":["to","amount","reason"]}
        """,
        isReadOnly: false
    );

    /// <inheritdoc/>
    protected override async Task<CallToolResult> CallAsync(AgentRun run, JsonElement arguments, CancellationToken cancellationToken)
    {
        var args = ReadArguments<Arguments>(arguments);
        if (args.Amount <= 0)
        {
            throw new HyperspaceException("'amount' must be greater than zero.");
        }

        // Models often identify a peer by one of its tool IDs, which have the form PEER/NAME.
        var payee = PeerIdParameter.Normalize(new Contracts.Tools.ToolId(args.To).GetProvider(), "to");
        var call = $"pay {payee} {args.Amount} {args.Reason}";
        ChannelPayment payment;
        try
        {
            // Resume a started payment with its original session, channel and key, even if the budget, session or channel has changed since.
            var unfinished = args.Unfinished ?? run.GetIdempotencyKey(call);
            payment = unfinished is not null
                ? await PayAsync(run, args, call, Payment.Parse(unfinished), cancellationToken)
                : await BeginAsync(run, payee, args, call, cancellationToken);
        }
        catch (HyperspaceException e) when (e.Code == ErrorCodes.BudgetExceeded)
        {
            throw new HyperspaceException(
                $"The amount exceeds this run's remaining budget. Nothing was paid. Ask the user to raise the budget with {AgentCaller.BudgetSettings}.",
                e.Code,
                e
            );
        }

        if (payment.Outcome != "accepted")
        {
            return ErrorResult(
                $"The outcome of the payment is not known yet. To check it without paying twice, call pay again with the same arguments and "
                    + $"\"unfinished\": \"{run.GetIdempotencyKey(call) ?? args.Unfinished}\"."
            );
        }

        var channel = await run.Api.CallAsync(new MicropaymentsChannelGet(payment.ChannelId), cancellationToken);
        await CloseHandleAsync(run, payment.ChannelId, cancellationToken);
        run.RemoveIdempotencyKey(call);
        var creditNote = channel.OnChain ? "" : " on credit. The user now owes this amount";
        return TextResult($"Paid {payment.Cost} USDC to {payee}{creditNote}.");
    }

    private async Task<ChannelPayment> BeginAsync(AgentRun run, string payee, Arguments args, string call, CancellationToken cancellationToken)
    {
        var key = Caller.CallId ?? Guid.CreateVersion7().ToString("N");
        var session = await run.GetSessionIdAsync(cancellationToken);
        var channels = await run.Api.CallAsync(new MicropaymentsChannelList(), cancellationToken);
        var channel = channels.FirstOrDefault(candidate => CanPayOver(candidate) && candidate.PeerId == payee);
        if (channel is null)
        {
            // Check the budget first, so that no channel is opened for a payment that would be rejected.
            var remaining = await run.GetRemainingAsync(cancellationToken);
            if (args.Amount > remaining)
            {
                throw new HyperspaceException("The amount exceeds the remaining budget.", ErrorCodes.BudgetExceeded);
            }

            var check = new GuardCheck(session, $"{StepKinds.Payment}:{payee}", args.Amount);
            if (await run.Api.CallAsync(check, cancellationToken) is { Allowed: false } verdict)
            {
                throw new HyperspaceException(verdict.Reason!, verdict.Code);
            }

            channel = await OpenAsync();
        }

        try
        {
            return await PayOverAsync(channel);
        }
        catch (HyperspaceException e) when (e.Code == ErrorCodes.PaymentOverDeposit && !channel.OnChain)
        {
            return await PayOverAsync(await OpenAsync());
        }

        // If a channel is already open, the handle draws more credit on it.
        Task<Channel> OpenAsync() => run.Api.CallAsync(new MicropaymentsChannelOpen(payee, args.Amount), cancellationToken);

        Task<ChannelPayment> PayOverAsync(Channel target) =>
            PayAsync(run, args, call, new Payment(new(session), new(target.ChannelId!), key), cancellationToken);
    }

    private static bool CanPayOver(Channel channel) => channel is { Side: "payer", Phase: "open", Opening: not true, Currency: "USDC", ChannelId: not null };

    private static async Task<ChannelPayment> PayAsync(AgentRun run, Arguments args, string call, Payment payment, CancellationToken cancellationToken)
    {
        run.StoreIdempotencyKey(call, payment.ToString());
        var memo = Truncation.ToLength(args.Reason, MaxMemoLength);
        try
        {
            return await run.Api.CallAsync(
                new MicropaymentsChannelPay(payment.ChannelId.Value, args.Amount, memo, payment.Key, payment.SessionId.Value),
                cancellationToken
            );
        }
        catch (HyperspaceException e) when (e.Code is not (null or ErrorCodes.PaymentPending or ErrorCodes.Timeout or ErrorCodes.Internal))
        {
            // The payment was rejected and nothing was paid, so the next identical call is a new payment.
            run.RemoveIdempotencyKey(call);
            if (e.Code != ErrorCodes.ChannelNotFound)
            {
                await CloseHandleAsync(run, payment.ChannelId.Value, cancellationToken);
            }

            throw;
        }
    }

    // A handle serves one payment. An ID without a handle names the shared channel, which stays open.
    private static Task CloseHandleAsync(AgentRun run, string channelId, CancellationToken cancellationToken) =>
        ChannelId.Split(channelId).Handle is null ? Task.CompletedTask : run.Api.CallAsync(new MicropaymentsChannelClose(channelId), cancellationToken);

    private sealed record Arguments(string To, decimal Amount, string Reason, string? Unfinished = null);

    /// <summary>The session, channel and idempotency key of a started payment. Retrying with the same values never pays twice.</summary>
    private sealed record Payment(SessionId SessionId, ChannelId ChannelId, string Key)
    {
        public static Payment Parse(string text)
        {
            if (text.Split(' ') is not [var session, var channel, var key])
            {
                throw new HyperspaceException("Invalid 'unfinished' value. Pass the exact value that pay returned, or omit it to make a new payment.");
            }

            return new Payment(new(session), new(channel), key);
        }

        public override string ToString() => $"{SessionId} {ChannelId} {Key}";
    }
}
