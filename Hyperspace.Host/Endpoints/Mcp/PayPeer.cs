using System.Text.Json;
using Hyperspace.Actors.Common;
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
/// <c>pay</c>: pays a peer over a channel within the run's budget. A payment whose answer the client did not get is made once: the same call tells
/// what became of it.
/// </summary>
internal sealed class PayPeer(AgentCaller caller) : AgentTool(Definition, caller)
{
    private const int MaxMemo = 256;

    private static readonly Tool Definition = Define(
        "pay",
        "Pays another peer within the budget. Only when the user asks for a payment.",
        """
        {"type":"object","properties":{
        "to":{"type":"string","description":"Peer id."},
        "amount":{"type":"number","description":"In USDC."},
        "reason":{"type":"string"},
        "unfinished":{"type":"string"}
        },"required":["to","amount","reason"]}
        """,
        isReadOnly: false
    );

    /// <inheritdoc/>
    protected override async Task<CallToolResult> CallAsync(AgentRun run, JsonElement arguments, CancellationToken cancellationToken)
    {
        var asked = Read<Arguments>(arguments);
        if (asked.Amount <= 0)
        {
            throw new HyperspaceException("'amount' must be above zero.");
        }

        // Models know a peer by its tools, which are called PEER/NAME.
        var payee = Peers.Named(asked.To.Split('/')[0], "to");
        var call = $"pay {payee} {asked.Amount} {asked.Reason}";
        ChannelPayment payment;
        try
        {
            // One that was begun goes on where it was, whatever has become of the budget, the session or the channel since.
            payment = (asked.Unfinished ?? run.KeyOf(call)) is { } unfinished
                ? await PayAsync(run, asked, call, Payment.Parse(unfinished), cancellationToken)
                : await BeginAsync(run, payee, asked, call, cancellationToken);
        }
        catch (HyperspaceException e) when (e.Code == ErrorCodes.BudgetExceeded)
        {
            throw new HyperspaceException(
                "That is more than is left of this run's budget, and was not paid. Ask the user: 'hyperspace mcp --budget' sets it.",
                e.Code,
                e
            );
        }

        if (payment.Outcome != "accepted")
        {
            return Failed(
                "It is not known yet whether the payment arrived. Call pay again with the same arguments and \"unfinished\": "
                    + $"\"{run.KeyOf(call) ?? asked.Unfinished}\" to find out: so it is not paid twice."
            );
        }

        run.ForgetKey(call);
        return Said($"Paid {payment.Cost} USDC to {payee}.");
    }

    private async Task<ChannelPayment> BeginAsync(AgentRun run, string payee, Arguments asked, string call, CancellationToken cancellationToken)
    {
        var key = Caller.CallId ?? Guid.CreateVersion7().ToString("N");
        var session = await run.SessionAsync(cancellationToken);
        var channel = (await run.Api.CallAsync(new MicropaymentsChannelList(), cancellationToken)).FirstOrDefault(c =>
            c is { Side: "payer", Phase: "open", Opening: not true, Currency: "USDC", ChannelId: not null } && c.PeerId == payee
        );
        if (channel is null)
        {
            // No channel is opened for what can't be paid.
            var check = new GuardCheck(session, $"{StepKinds.Payment}:{payee}", asked.Amount);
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

        // One that is open gets a higher deposit.
        Task<Channel> OpenAsync() => run.Api.CallAsync(new MicropaymentsChannelOpen(payee, asked.Amount), cancellationToken);

        Task<ChannelPayment> PayOverAsync(Channel over) => PayAsync(run, asked, call, new Payment(new(session), new(over.ChannelId!), key), cancellationToken);
    }

    private static async Task<ChannelPayment> PayAsync(AgentRun run, Arguments asked, string call, Payment payment, CancellationToken cancellationToken)
    {
        run.KeepKey(call, payment.ToString());
        var memo = CutText.ToLength(asked.Reason, MaxMemo);
        try
        {
            return await run.Api.CallAsync(
                new MicropaymentsChannelPay(payment.ChannelId.Value, asked.Amount, memo, payment.Key, payment.SessionId.Value),
                cancellationToken
            );
        }
        catch (HyperspaceException e) when (e.Code is not (null or ErrorCodes.PaymentPending or ErrorCodes.Timeout or ErrorCodes.Internal))
        {
            // Refused: nothing was paid, and the next call is another one.
            run.ForgetKey(call);
            throw;
        }
    }

    private sealed record Arguments(string To, decimal Amount, string Reason, string? Unfinished = null);

    /// <summary>Where a payment was begun: repeated there, it is made once.</summary>
    private sealed record Payment(SessionId SessionId, ChannelId ChannelId, string Key)
    {
        public static Payment Parse(string text) =>
            text.Split(' ') is [var session, var channel, var key]
                ? new Payment(new(session), new(channel), key)
                : throw new HyperspaceException("'unfinished' is not what pay answered; give it whole, or leave it out for a new payment.");

        public override string ToString() => $"{SessionId} {ChannelId} {Key}";
    }
}
