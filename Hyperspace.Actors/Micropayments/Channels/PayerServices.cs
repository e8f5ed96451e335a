using Akka.Actor;
using Akka.Hosting;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>Executes the effects of a peer's payer machines. The chains and their nodes are null if the host has no chain services.</summary>
internal sealed class PayerServices(
    PayerContext payer,
    UnaryCall call,
    IEscrows escrows,
    IChains? chains,
    IEvmNodes? nodes,
    DailyQuota spending,
    IReadOnlyActorRegistry registry
)
{
    private readonly DepositPlanner _planner = new(payer, escrows, chains, nodes, registry);

    /// <summary>Calls a payee's <c>channel.*</c> method. Returns the response or a refusal.</summary>
    public static async Task<Reply<IMessage>> CallAsync(UnaryCall call, string payee, IMessage request, TimeSpan timeout)
    {
        (string Method, MessageParser Parser) route = request switch
        {
            ChannelTermsQuery => (RpcMethods.ChannelTerms, ChannelTermsReply.Parser),
            ChannelQuery { WantsOutput: true } => (RpcMethods.ToolResult, ChannelStanding.Parser),
            ChannelQuery => (RpcMethods.ChannelStatus, ChannelStanding.Parser),
            VoucherPayment => (RpcMethods.ChannelVoucher, VoucherPaymentReply.Parser),
            OpenChannel => (RpcMethods.ChannelOpen, ChannelReply.Parser),
            TopUpChannel => (RpcMethods.ChannelTopUp, ChannelReply.Parser),
            CloseChannel => (RpcMethods.ChannelClose, ChannelReply.Parser),
            _ => throw new ArgumentException($"Unexpected request {request.GetType().Name} for a payee.", nameof(request)),
        };
        try
        {
            // Discard unknown fields, which would otherwise be persisted with the channel's terms.
            var frame = await call(PeerId.Parse(payee), route.Method, request.ToByteArray(), timeout);
            return new(route.Parser.WithDiscardUnknownFields(true).ParseFrom(frame.Span));
        }
        catch (RpcException e) when (e.Status == RpcStatus.Unimplemented && route.Method == RpcMethods.ToolResult)
        {
            // The payee stores no results.
            return new(new ChannelStanding());
        }
        catch (Exception e) when (e is RpcException or InvalidProtocolBufferException)
        {
            var isDenied = e is RpcException { Status: RpcStatus.PermissionDenied };
            return new Refusal(isDenied ? ErrorCodes.OperationDenied : ErrorCodes.PeerUnreachable, e.Message);
        }
    }

    /// <summary>Calls a channel's payee with the payer's timeout.</summary>
    public Task<Reply<IMessage>> CallAsync(ChannelKey key, IMessage request) =>
        CallAsync(call, key.PayeePeerId, request, request is ChannelQuery { WantsOutput: true } ? ChannelLimits.LostResultTimeout : payer.Timeouts.CallTimeout);

    /// <summary>Executes an effect, and completes it inside the channel's actor.</summary>
    public async Flow ExecuteAsync(PayerChannelActor actor, ChannelKey key, PayerEffect effect)
    {
        if (effect is PayerEffect.NotifySession refund && registry.TryGet<ActorKeys.Sessions>(out var sessions))
        {
            sessions.Tell(new SessionCommands.CheckRefund(refund.SessionId, refund.RequestId), ActorRefs.Nobody);
        }

        var result = await GetResultAsync(actor, key, effect);
        effect.Result.Complete(result ?? effect);
    }

    /// <summary>Performs an effect's I/O. Returns null if the effect has no result.</summary>
    private async Flow<object?> GetResultAsync(PayerChannelActor actor, ChannelKey key, PayerEffect effect)
    {
        switch (effect)
        {
            case PayerEffect.Call e:
                return await RunAsync(CallAsync(key, e.Request));
            case PayerEffect.UpdateList e:
                return await RunAsync(registry.Get<ActorKeys.Channels>().AskEntityAsync<ChannelListed>(e.Command, ChannelLimits.AskTimeout));
            case PayerEffect.Refill e:
                return await actor.AwaitAsync(spending.RefillAsync(e.Micro), ToRefusal);
            case PayerEffect.Plan e:
                return await RunAsync(_planner.PlanAsync(e.State, e.Offers, e.PriceMicro, e.TargetMicro));
            case PayerEffect.SelectEscrow e:
                return await RunAsync(_planner.SelectAsync(key, e.Offers, e.Micro));
            case PayerEffect.Deposit e:
                return await RunAsync(SendAsync(e.Terms, (escrow, to) => escrow.DepositAsync(to, e.FromMicro, e.ToMicro, e.ValidBefore)));
            case PayerEffect.Withdraw { IsStart: true } e:
                return await RunAsync(SendAsync(e.Terms, (escrow, to) => escrow.StartWithdrawalAsync(to, e.Attempt)));
            case PayerEffect.Withdraw e:
                return await RunAsync(SendAsync(e.Terms, (escrow, to) => escrow.FinishWithdrawalAsync(to, e.Attempt)));
            case PayerEffect.ReadEscrow e:
                return ToResult(await actor.AwaitAsync(ReadAsync(e.Terms), error => (null, ToRefusal(error))));
            case PayerEffect.FindTransaction e when nodes?.FindNode(e.Terms.ChainId) is { } node:
                // The hash is informational, and some nodes serve no logs.
                return await actor.AwaitAsync(FindTransactionAsync(node, e.Terms), failure: _ => null);
            default:
                return null;
        }

        static Refusal ToRefusal(Exception e) => new(ErrorCodes.Internal, e.Message);

        static object? ToResult((EscrowChannel? State, Refusal? Refusal) read) => (object?)read.Refusal ?? read.State;

        async Flow<object> RunAsync<T>(Task<Reply<T>> task)
            where T : class => (await actor.AwaitAsync(task, e => ToRefusal(e))).ToMessage();

        async Task<Reply<EscrowResult>> SendAsync(ChannelTerms terms, Func<IEscrow, EscrowTarget, Task<EscrowResult>> operation)
        {
            if (escrows.Find(terms) is not { } escrow)
            {
                return Escrows.NotConfigured(terms).Refusal!;
            }

            return await operation(escrow, EscrowTarget.FromTerms(terms, key.PayeePeerId));
        }
    }

    // Both escrows index events by channel ID. The payee's node may be ahead of this peer's, so the search includes unconfirmed blocks.
    private static async Task<string?> FindTransactionAsync(IEvmNode node, ChannelTerms terms)
    {
        var filter = new LogFilter(terms.Escrow.Memory, EscrowEvents.Closing, Hex.Encode(ChannelIds.Compute(terms)));
        return (await node.Logs.FindRecentAsync(filter, 0, await node.GetBlockNumberAsync(CancellationToken.None))).Transaction;
    }

    private async Task<(EscrowChannel? State, Refusal? Refusal)> ReadAsync(ChannelTerms terms)
    {
        using var deadline = new CancellationTokenSource(ChannelLimits.ChainTimeout, payer.Time);
        if (escrows.Find(terms) is not { } escrow)
        {
            return (null, Escrows.NotConfigured(terms).Refusal);
        }

        return await escrow.ReadAsync(EscrowTarget.FromTerms(terms), deadline.Token);
    }
}
