using System.Runtime.CompilerServices;
using Akka.Actor;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Replication;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>Serves <see cref="RpcMethods.SettlementPut"/>. This type is thread-safe.</summary>
internal sealed class SettlementReceiver(LedgerServices services, IActorRef ledger)
{
    private readonly KeyedRateLimiter<string> _strangers = new(SettlementLimits.MaxReceivedPerMinute, SettlementLimits.MaxSendersPerMinute);
    private readonly Lock _gate = new();

    /// <summary>Validates the caller's settlement, and responds after the ledger has stored it.</summary>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> ServeAsync(RpcCall call, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var caller = call.Caller.ToString();
        var self = services.Identity.PeerId.ToString();
        var now = services.Time.GetUtcNow();
        lock (_gate)
        {
            var isTrusted = services.Directory is { } directory && directory.IsTrusted(caller);
            if (!isTrusted && !_strangers.TryTake(caller, now))
            {
                throw new RpcException(RpcStatus.ResourceExhausted, "Too many settlements in the last minute. Try again later.");
            }
        }

        var settlement = SettlementRecords.Read(call.Payload.ToArray(), now, out var reason)
            ?? throw new RpcException(RpcStatus.InvalidArgument, $"Invalid settlement: {reason}.");
        if (settlement.Author != caller || settlement.Content.Lines.Any(line => line.Counterparty != self))
        {
            throw new RpcException(RpcStatus.InvalidArgument, "Invalid settlement: the caller must be its author, and the callee its only counterparty.");
        }

        var store = new LedgerActor.StoreSettlements([settlement.Envelope]);
        if (await ledger.AskAsync<object>(store, ChannelLimits.AskTimeout, cancellationToken).ConfigureAwait(false) is Refusal)
        {
            throw new RpcException(RpcStatus.ResourceExhausted, "The ledger cannot store the settlement now. Try again later.");
        }

        yield return ReadOnlyMemory<byte>.Empty;
    }
}
