using System.Buffers.Binary;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Evm;
using Hyperspace.Actors.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Chain;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// Submits a channel's escrow transactions. The ID and call data of each transaction are derived from the channel, so retrying after a crash does not send a
/// second transaction.
/// </summary>
internal sealed class EscrowTransactions(IReadOnlyActorRegistry registry, IChains? chains, IWallet wallet)
{
    // The nonce binds an authorization to its channel and the recipient binds it to the escrow, so it does not need to expire.
    private const ulong ValidBefore = 4_102_444_800;
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    /// <summary>Transfers the channel's deposit to the escrow. Returns null when the transaction is final, or a refusal otherwise.</summary>
    public async Task<Refusal?> OpenAsync(ChannelTerms terms)
    {
        if (FindChain(terms) is not { } chain)
        {
            return NotConfigured(terms);
        }

        var id = ChannelIds.Compute(terms);
        var authorization = Authorize(terms, terms.DepositMicro, id);
        var data = EscrowCalls.OpenWithAuthorization(
            terms.Payee.Span,
            terms.Token.Span,
            terms.Salt.Span,
            terms.AuthorizedSigner.Span,
            authorization,
            Sign(chain, authorization)
        );
        return await RunAsync($"open-{ChannelIds.ToId(id)}", terms, data).ConfigureAwait(false);
    }

    /// <summary>Increases the deposit in the escrow to the new amount. Returns null when the transaction is final, or a refusal otherwise.</summary>
    public async Task<Refusal?> TopUpAsync(ChannelTerms terms, ulong depositMicro, ulong newDepositMicro)
    {
        if (FindChain(terms) is not { } chain)
        {
            return NotConfigured(terms);
        }

        var id = ChannelIds.Compute(terms);
        var salt = new byte[32];
        BinaryPrimitives.WriteUInt64BigEndian(salt.AsSpan(24), newDepositMicro);
        var authorization = Authorize(terms, newDepositMicro - depositMicro, EscrowCalls.TopUpNonce(id, salt));
        return await RunAsync(
                $"top-up-{ChannelIds.ToId(id)}-{newDepositMicro}",
                terms,
                EscrowCalls.TopUpWithAuthorization(id, salt, authorization, Sign(chain, authorization))
            )
            .ConfigureAwait(false);
    }

    /// <summary>
    /// Closes the channel in the escrow. The escrow pays the amount of the final voucher to the payee and refunds the rest to the payer. Returns null when the
    /// transaction is final, or a refusal otherwise.
    /// </summary>
    /// <param name="channelId">The 32-byte channel ID.</param>
    /// <param name="terms">The channel's terms.</param>
    /// <param name="finalMicro">The cumulative amount of the final voucher, in micro-units.</param>
    /// <param name="signature">The signature of the final voucher.</param>
    /// <param name="attempt">The attempt number, starting at 1.</param>
    public Task<Refusal?> CloseAsync(byte[] channelId, ChannelTerms terms, ulong finalMicro, ReadOnlyMemory<byte> signature, int attempt) =>
        RunAsync($"close-{ChannelIds.ToId(channelId)}{(attempt > 1 ? $"-{attempt}" : "")}", terms, EscrowCalls.Close(channelId, finalMicro, signature.Span));

    /// <summary>
    /// Reads a channel's state from the escrow contract. The channel's terms must be well-formed. The result is null if the channel does not exist, or if its
    /// escrow is not in this peer's configuration. Returns a refusal if the chain cannot be queried.
    /// </summary>
    public async Task<(EscrowChannel? Held, Refusal? Refusal)> ReadAsync(ChannelTerms terms, CancellationToken deadline)
    {
        if (FindChain(terms) is null || chains?.Find(terms.ChainId) is not { } chain)
        {
            return (null, null);
        }

        try
        {
            return (await chain.GetChannelAsync(terms.Escrow.Memory, ChannelIds.Compute(terms), deadline).ConfigureAwait(false), null);
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            return (
                null,
                new Refusal(
                    ErrorCodes.PeerUnreachable,
                    $"Could not read channel {ChannelIds.ToId(ChannelIds.Compute(terms))} from chain {terms.ChainId}. "
                        + $"{(e is IOException ? e.Message : "The request timed out.")}"
                )
            );
        }
    }

    /// <summary>Returns whether a refusal means that the transaction failed permanently and had no effect.</summary>
    public static bool IsFinal(Refusal refusal) => refusal.Code == ErrorCodes.ChannelRefused;

    private async Task<Refusal?> RunAsync(string intentId, ChannelTerms terms, byte[] data)
    {
        if (!registry.TryGet<ActorKeys.Chain>(out var chain))
        {
            return NotConfigured(terms);
        }

        try
        {
            var reply = await chain
                .Ask<object>(new ChainCommands.Submit(intentId, terms.ChainId, Hex.Encode(terms.Escrow.Span), Hex.Encode(data)), ChannelLimits.AskTimeout)
                .ConfigureAwait(false);
            if (reply is ChainIntentView { Status: ChainIntentStatus.Pending })
            {
                reply = await chain.Ask<object>(new ChainCommands.Await(intentId, Timeout), Timeout + ChannelLimits.AskTimeout).ConfigureAwait(false);
            }

            return reply switch
            {
                ChainIntentView { Status: ChainIntentStatus.Confirmed } => null,
                ChainIntentView { Status: ChainIntentStatus.Pending } => new Refusal(
                    ErrorCodes.PaymentPending,
                    $"Transaction {intentId} is not final yet. Processing continues in the background."
                ),
                ChainIntentView view => new Refusal(ErrorCodes.ChannelRefused, $"Transaction {intentId} failed and had no effect: {view.Error}"),
                Refusal refusal => new Refusal(ErrorCodes.PaymentPending, refusal.Message),
                _ => throw new InvalidOperationException($"Unexpected reply from the chain actor: {reply.GetType().Name}."),
            };
        }
        catch (AskTimeoutException)
        {
            return new Refusal(ErrorCodes.PaymentPending, $"The status of transaction {intentId} is unknown. Processing continues in the background.");
        }
    }

    // Funds go only to an escrow that this peer is configured with, regardless of the payee's terms.
    private ChainOptions? FindChain(ChannelTerms terms) =>
        chains?.Find(terms.ChainId)?.Options is { Escrow: { } escrow } chain
        && escrow.Span.SequenceEqual(terms.Escrow.Span)
        && chain.Token.Address.Span.SequenceEqual(terms.Token.Span)
            ? chain
            : null;

    private TransferAuthorization Authorize(ChannelTerms terms, ulong micro, byte[] nonce) =>
        new(wallet.Address, terms.Escrow.Memory, micro, 0, ValidBefore, nonce);

    private byte[] Sign(ChainOptions chain, TransferAuthorization authorization) =>
        wallet.SignDigest(authorization.ReceiveDigest(new TokenDomain(chain.Token.Name, chain.Token.Version, chain.ChainId, chain.Token.Address.Span)));

    private static Refusal NotConfigured(ChannelTerms terms) =>
        new(
            ErrorCodes.ChannelRefused,
            $"This peer is not configured for the channel's escrow contract and token on chain {terms.ChainId}. "
                + $"Restart the peer with that chain configured."
        );
}
