using System.Numerics;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Wire;
using Nethereum.ABI.FunctionEncoding.Attributes;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>Signs deposits, claims and refunds for the <c>batch-settlement</c> escrow with this peer's wallet.</summary>
internal sealed class BatchSigner(ChainOptions chain, IWallet wallet)
{
    /// <summary>
    /// Signs a deposit that raises the channel's total from one amount to another. The authorization's nonce depends only on the channel and the two
    /// totals, so the deposit executes at most once, even if it is signed or sent repeatedly.
    /// </summary>
    public BatchDeposit SignDeposit(ChannelTerms terms, ulong depositMicro, ulong newDepositMicro, ulong validBefore)
    {
        var salt = AbiValue.Number(new UInt128(depositMicro, newDepositMicro)).Encoded;
        var nonce = BatchContract.GetDepositNonce(ChannelIds.Compute(terms), salt);
        var authorization = new TransferAuthorization(wallet.Address, BatchContract.Collector, checked(newDepositMicro - depositMicro), 0, validBefore, nonce);
        var token = new TokenDomain(chain.Token.Name, chain.Token.Version, chain.ChainId, chain.Token.Address.Span);
        return new BatchDeposit
        {
            AmountMicro = newDepositMicro - depositMicro,
            ValidBefore = validBefore,
            Salt = ByteString.CopyFrom(salt),
            Signature = ByteString.CopyFrom(wallet.SignDigest(authorization.ReceiveDigest(token))),
        };
    }

    /// <summary>Signs a voucher.</summary>
    public Voucher SignVoucher(ChannelTerms terms, ulong cumulativeMicro) => new VoucherSigner(wallet).Sign(terms, cumulativeMicro);

    /// <summary>Returns a copy of the calls with the payee's signatures of the claims and the refund.</summary>
    public BatchCalls Sign(BatchCalls unsigned)
    {
        var calls = unsigned.Clone();
        if (calls.Claims.Count > 0)
        {
            var entries = calls.Claims.Select(claim => new ClaimEntry
            {
                ChannelId = ChannelIds.Compute(claim.Terms),
                MaxClaimableAmount = claim.Voucher.CumulativeMicro,
                TotalClaimed = claim.TotalMicro,
            });
            calls.ClaimsSignature = SignStruct(new ClaimBatch { Claims = [.. entries] });
        }

        if (calls.Refund is { } refund)
        {
            refund.Signature = SignStruct(
                new Refund
                {
                    ChannelId = ChannelIds.Compute(calls.Terms),
                    Nonce = refund.Nonce,
                    Amount = refund.AmountMicro,
                }
            );
        }

        return calls;
    }

    private ByteString SignStruct<T>(T message)
        where T : class =>
        ByteString.CopyFrom(
            wallet.SignDigest(Eip712.Digest(new TypedDataDomain(VoucherDomain.Batch, "1", chain.ChainId, BatchContract.Address.ToArray()), message))
        );

    [Struct("ClaimBatch")]
    private sealed class ClaimBatch
    {
        [Parameter("tuple[]", "claims", 1, "ClaimEntry[]")]
        public required List<ClaimEntry> Claims { get; init; }
    }

    [Struct("ClaimEntry")]
    private sealed class ClaimEntry
    {
        [Parameter("bytes32", "channelId", 1)]
        public required byte[] ChannelId { get; init; }

        [Parameter("uint128", "maxClaimableAmount", 2)]
        public BigInteger MaxClaimableAmount { get; init; }

        [Parameter("uint128", "totalClaimed", 3)]
        public BigInteger TotalClaimed { get; init; }
    }

    [Struct("Refund")]
    private sealed class Refund
    {
        [Parameter("bytes32", "channelId", 1)]
        public required byte[] ChannelId { get; init; }

        [Parameter("uint256", "nonce", 2)]
        public BigInteger Nonce { get; init; }

        [Parameter("uint128", "amount", 3)]
        public BigInteger Amount { get; init; }
    }
}
