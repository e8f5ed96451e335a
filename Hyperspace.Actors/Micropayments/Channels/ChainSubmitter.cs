using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Chain;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>Sends transactions from this peer's wallet through the chain actor, and waits for their results.</summary>
internal sealed class ChainSubmitter(IReadOnlyActorRegistry registry)
{
    private const int Waits = 30;
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(2);

    /// <summary>Returns the status of an intent, or null if the intent is unknown or the chain actor did not respond.</summary>
    public async Task<ChainIntentStatus?> GetStatusAsync(string intentId) => (await FindAsync(intentId).ConfigureAwait(false))?.Status;

    /// <summary>Returns an intent, or null if the intent is unknown or the chain actor did not respond.</summary>
    public async Task<ChainIntentView?> FindAsync(string intentId) => (await AskAsync(new ChainCommands.Get(intentId)).ConfigureAwait(false)).Value;

    /// <summary>Queues a transaction at most once per intent ID, and returns whether it is queued.</summary>
    public async Task<bool> QueueAsync(string intentId, ulong chainId, ReadOnlyMemory<byte> to, byte[] data) =>
        await AskAsync(new ChainCommands.Submit(intentId, chainId, Hex.Encode(to.Span), Hex.Encode(data))).ConfigureAwait(false) is { IsRefused: false };

    /// <summary>
    /// Sends a transaction at most once per intent ID, and waits up to a minute until it is final. Stops waiting early if the wallet cannot pay for gas.
    /// </summary>
    public async Task<EscrowResult> RunAsync(string intentId, ulong chainId, ReadOnlyMemory<byte> to, byte[] data)
    {
        var reply = await AskAsync(new ChainCommands.Submit(intentId, chainId, Hex.Encode(to.Span), Hex.Encode(data))).ConfigureAwait(false);
        for (var i = 0; i < Waits && reply.Value is { Status: ChainIntentStatus.Pending } pending; i++)
        {
            if (i > 0 && GasFunds.IsShortage(pending.Error))
            {
                break;
            }

            reply = await AskAsync(new ChainCommands.Await(intentId, WaitTimeout)).ConfigureAwait(false);
        }

        return reply.Value switch
        {
            { Status: ChainIntentStatus.Confirmed } view => new EscrowResult(null, view.TransactionHash),
            { Status: ChainIntentStatus.Pending } view => EscrowResult.Pending(
                $"Transaction {intentId} is not final yet. {view.Error ?? "Processing continues in the background."}"
            ),
            { } view => EscrowResult.Failed($"Transaction {intentId} failed and had no effect: {view.Error}"),
            null => EscrowResult.Pending($"The status of transaction {intentId} is unknown. {reply.Refusal!.Message}"),
        };
    }

    private async Task<Reply<ChainIntentView>> AskAsync(object command)
    {
        try
        {
            if (!registry.TryGet<ActorKeys.Chain>(out var chain))
            {
                return new Refusal(ErrorCodes.Timeout, "The peer is still starting.");
            }

            var reply = await chain.AskAsync<object>(command, WaitTimeout + ChannelLimits.AskTimeout).ConfigureAwait(false);
            return Reply<ChainIntentView>.FromMessage(reply);
        }
        catch (AskTimeoutException)
        {
            return new Refusal(ErrorCodes.Timeout, "Processing continues in the background.");
        }
    }
}
