using Akka.Hosting;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Wallet;

/// <summary>Sends tokens from this peer's wallet on behalf of other components. These transfers do not count against the daily limit.</summary>
internal sealed class TokenTransfers(IReadOnlyActorRegistry registry)
{
    // Starting a transfer reads the chain.
    private static readonly TimeSpan StartTimeout = TimeSpan.FromSeconds(60);

    /// <inheritdoc cref="TokenTransferCommands.Send"/>
    public async Task<Reply<TokenTransferView>> SendAsync(TokenTransferCommands.Send send) =>
        registry.TryGet<ActorKeys.TokenTransfers>(out var transfers)
            ? await transfers.AskEntityAsync<TokenTransferView>(send, send.Wait + StartTimeout, (_, _) => Unknown(send)).ConfigureAwait(false)
            : Unknown(send);

    private static Refusal Unknown(TokenTransferCommands.Send send) =>
        new(ErrorCodes.Timeout, $"The status of transfer {send.Id} is unknown. Retry with the same ID, which never sends the tokens twice.");
}
