using System.Buffers.Binary;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// This project's escrow contract, <c>solidity/src/PaymentEscrow.sol</c>. The wallet sends every transaction and pays its gas. The ID and call data of each
/// transaction are derived from the channel, so retrying after a crash does not send a second transaction.
/// </summary>
internal sealed class NativeEscrow(IChainReader reader, ChannelDomain domain, ReadOnlyMemory<byte> address, EscrowServices services) : IEscrow
{
    private readonly EscrowVerification _verification = new(stop => reader.CheckEscrowAsync(address, VoucherDomain.GetName(domain), stop), services.Time);

    public ChainOptions Chain => reader.Options;

    public ChannelDomain Domain => domain;

    public ReadOnlyMemory<byte> Address => address;

    public Task<Refusal?> VerifyAsync(CancellationToken cancellationToken) => _verification.GetAsync(cancellationToken);

    public Task<(EscrowChannel? State, Refusal? Refusal)> ReadAsync(EscrowTarget channel, CancellationToken cancellationToken) =>
        Escrows.ReadAsync(channel, () => reader.GetChannelAsync(address, ChannelIds.ToBytes(channel.Id), cancellationToken));

    public async Task<EscrowResult> DepositAsync(EscrowTarget channel, ulong depositMicro, ulong newDepositMicro, ulong validBefore)
    {
        var refused = await _verification.RefuseDepositAsync().ConfigureAwait(false);
        if (refused is not null)
        {
            return refused;
        }

        return await SendDepositAsync(channel, depositMicro, newDepositMicro, validBefore).ConfigureAwait(false);
    }

    public async Task<EscrowResult> ClaimAsync(IReadOnlyList<EscrowClaim> claims)
    {
        var results = await Task.WhenAll(
                claims.Select(claim =>
                    RunAsync(
                        $"settle-{claim.Channel.Id}-{claim.Voucher.CumulativeMicro}{(claim.Attempt > 1 ? $"-{claim.Attempt}" : "")}",
                        EscrowCalls.Settle(ChannelIds.ToBytes(claim.Channel.Id), claim.Voucher.CumulativeMicro, claim.Voucher.Signature.Span)
                    )
                )
            )
            .ConfigureAwait(false);
        return results.FirstOrDefault(result => result.Refusal is not null) ?? results[^1];
    }

    public Task<EscrowResult> CloseAsync(EscrowClaim claim, int attempt) =>
        RunAsync(
            GetIntentId("close", claim.Channel, attempt),
            EscrowCalls.Close(ChannelIds.ToBytes(claim.Channel.Id), claim.Voucher.CumulativeMicro, claim.Voucher.Signature.Span)
        );

    public Task<EscrowResult> StartWithdrawalAsync(EscrowTarget channel, int attempt) =>
        RunAsync(GetIntentId("request-close", channel, attempt), EscrowCalls.RequestClose(ChannelIds.ToBytes(channel.Id)));

    public Task<EscrowResult> FinishWithdrawalAsync(EscrowTarget channel, int attempt) =>
        RunAsync(GetIntentId("withdraw", channel, attempt), EscrowCalls.Withdraw(ChannelIds.ToBytes(channel.Id)));

    private Task<EscrowResult> SendDepositAsync(EscrowTarget channel, ulong depositMicro, ulong newDepositMicro, ulong validBefore)
    {
        var id = ChannelIds.ToBytes(channel.Id);
        var terms = channel.Terms;
        var salt = new byte[32];
        BinaryPrimitives.WriteUInt64BigEndian(salt.AsSpan(24), newDepositMicro);
        var nonce = depositMicro == 0 ? id : EscrowCalls.TopUpNonce(id, salt);
        var authorization = new TransferAuthorization(services.Wallet.Address, address, newDepositMicro - depositMicro, 0, validBefore, nonce);
        var token = new TokenDomain(Chain.Token.Name, Chain.Token.Version, Chain.ChainId, Chain.Token.Address.Span);
        var signature = services.Wallet.SignDigest(authorization.ReceiveDigest(token));

        // A step that failed can be signed again with a later expiry, which needs a new intent.
        if (depositMicro == 0)
        {
            var open = EscrowCalls.OpenWithAuthorization(
                terms.Payee.Span,
                terms.Token.Span,
                terms.Salt.Span,
                terms.AuthorizedSigner.Span,
                authorization,
                signature
            );
            return RunAsync($"open-{channel.Id}-{validBefore}", open);
        }

        return RunAsync($"top-up-{channel.Id}-{newDepositMicro}-{validBefore}", EscrowCalls.TopUpWithAuthorization(id, salt, authorization, signature));
    }

    private static string GetIntentId(string operation, EscrowTarget channel, int attempt) => $"{operation}-{channel.Id}{(attempt > 1 ? $"-{attempt}" : "")}";

    private Task<EscrowResult> RunAsync(string intentId, byte[] data) => services.Submitter.RunAsync(intentId, Chain.ChainId, address, data);
}
