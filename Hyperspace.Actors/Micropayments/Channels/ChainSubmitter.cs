using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Evm;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Chain;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>Sends transactions from this peer's wallet through the chain actor, and waits for their results.</summary>
internal sealed class ChainSubmitter(IReadOnlyActorRegistry registry)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    /// <summary>Sends a transaction at most once per intent ID, and waits up to a minute until it is final.</summary>
    public async Task<EscrowResult> RunAsync(string intentId, ulong chainId, ReadOnlyMemory<byte> to, byte[] data)
    {
        if (!registry.TryGet<ActorKeys.Chain>(out var chain))
        {
            return Pending($"Transaction {intentId} is waiting for the peer to start.");
        }

        try
        {
            var reply = await chain
                .Ask<object>(new ChainCommands.Submit(intentId, chainId, Hex.Encode(to.Span), Hex.Encode(data)), ChannelLimits.AskTimeout)
                .ConfigureAwait(false);
            if (reply is ChainIntentView { Status: ChainIntentStatus.Pending })
            {
                reply = await chain.Ask<object>(new ChainCommands.Await(intentId, Timeout), Timeout + ChannelLimits.AskTimeout).ConfigureAwait(false);
            }

            return reply switch
            {
                ChainIntentView { Status: ChainIntentStatus.Confirmed } view => new EscrowResult(null, view.TransactionHash),
                ChainIntentView { Status: ChainIntentStatus.Pending } => Pending(
                    $"Transaction {intentId} is not final yet. Processing continues in the background."
                ),
                ChainIntentView view => new EscrowResult(
                    new Refusal(ErrorCodes.ChannelRefused, $"Transaction {intentId} failed and had no effect: {view.Error}")
                ),
                Refusal refusal => Pending(refusal.Message),
                _ => throw new InvalidOperationException($"Unexpected reply from the chain actor: {reply.GetType().Name}."),
            };
        }
        catch (AskTimeoutException)
        {
            return Pending($"The status of transaction {intentId} is unknown. Processing continues in the background.");
        }
    }

    private static EscrowResult Pending(string message) => new(new Refusal(ErrorCodes.PaymentPending, message));
}
