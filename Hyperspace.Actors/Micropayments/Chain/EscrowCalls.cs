using Hyperspace.Actors.Runtime.Evm;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>
/// Encodes calls to the escrow contract (<c>solidity/src/PaymentEscrow.sol</c>) and decodes its return data. Addresses are 20 bytes, IDs and salts are 32
/// bytes, amounts are in token units, and signatures are 65 bytes (<c>r ‖ s ‖ v</c>).
/// </summary>
internal static class EscrowCalls
{
    /// <summary>The signature of the <c>batch-settlement</c> escrow's deposit function.</summary>
    public const string BatchDepositSignature = "deposit((address,address,address,address,address,uint40,bytes32),uint128,address,bytes)";

    /// <summary>The signature of the function that <see cref="Settle"/> calls.</summary>
    public const string SettleSignature = "settle(bytes32,uint128,bytes)";

    /// <summary>
    /// The time, in seconds, that a payer must wait after requesting to close a channel before it can withdraw. The payee must claim its funds within this
    /// period.
    /// </summary>
    public const ulong CloseGraceSeconds = 15 * 60;

    /// <summary>
    /// Encodes a call that opens a channel funded by the transaction's sender. The sender must first have approved the escrow to spend the deposit.
    /// </summary>
    public static byte[] Open(
        ReadOnlySpan<byte> payee,
        ReadOnlySpan<byte> token,
        UInt128 deposit,
        ReadOnlySpan<byte> salt,
        ReadOnlySpan<byte> authorizedSigner
    ) => Abi.EncodeCall("open(address,address,uint128,bytes32,address)", payee.ToArray(), token.ToArray(), deposit, salt.ToArray(), authorizedSigner.ToArray());

    /// <summary>
    /// Encodes a call that opens a channel and funds it with a signed token authorization. The authorization must be a <c>receiveWithAuthorization</c> that
    /// pays the escrow (see <see cref="TransferAuthorization.ReceiveDigest"/>). The authorization's nonce must be the channel ID.
    /// </summary>
    public static byte[] OpenWithAuthorization(
        ReadOnlySpan<byte> payee,
        ReadOnlySpan<byte> token,
        ReadOnlySpan<byte> salt,
        ReadOnlySpan<byte> authorizedSigner,
        TransferAuthorization authorization,
        ReadOnlySpan<byte> signature
    ) =>
        Abi.EncodeCall(
            "openWithAuthorization(address,address,uint128,bytes32,address,address,uint256,uint256,bytes32,uint8,bytes32,bytes32)",
            payee.ToArray(),
            token.ToArray(),
            authorization.Value,
            salt.ToArray(),
            authorizedSigner.ToArray(),
            authorization.From.ToArray(),
            authorization.ValidAfter,
            authorization.ValidBefore,
            authorization.Nonce.ToArray(),
            signature[64],
            signature[..32].ToArray(),
            signature[32..64].ToArray()
        );

    /// <summary>
    /// Encodes a call that adds to a channel's deposit and cancels any pending request to close the channel. The payer must first have approved the escrow to
    /// spend the amount.
    /// </summary>
    public static byte[] TopUp(ReadOnlySpan<byte> channelId, UInt128 additionalDeposit) =>
        Abi.EncodeCall("topUp(bytes32,uint256)", channelId.ToArray(), additionalDeposit);

    /// <summary>
    /// Encodes a call that adds to a channel's deposit like <see cref="TopUp"/>, but takes the funds from a signed token authorization. The authorization must
    /// be a <c>receiveWithAuthorization</c> from the payer to the escrow. Use <see cref="TopUpNonce"/> to compute the authorization's nonce from the channel ID
    /// and the salt.
    /// </summary>
    public static byte[] TopUpWithAuthorization(
        ReadOnlySpan<byte> channelId,
        ReadOnlySpan<byte> salt,
        TransferAuthorization authorization,
        ReadOnlySpan<byte> signature
    ) =>
        Abi.EncodeCall(
            "topUpWithAuthorization(bytes32,uint128,address,uint256,uint256,bytes32,uint8,bytes32,bytes32)",
            channelId.ToArray(),
            authorization.Value,
            authorization.From.ToArray(),
            authorization.ValidAfter,
            authorization.ValidBefore,
            salt.ToArray(),
            signature[64],
            signature[..32].ToArray(),
            signature[32..64].ToArray()
        );

    /// <summary>Computes the nonce that binds an authorization to a single top-up of a single channel.</summary>
    public static byte[] TopUpNonce(ReadOnlySpan<byte> channelId, ReadOnlySpan<byte> salt) => Keccak256.Hash([.. channelId, .. salt]);

    /// <summary>Encodes a call that pays the payee up to the voucher's amount. The payee must send the transaction.</summary>
    public static byte[] Settle(ReadOnlySpan<byte> channelId, UInt128 cumulative, ReadOnlySpan<byte> signature) =>
        Abi.EncodeCall(SettleSignature, channelId.ToArray(), cumulative, signature.ToArray());

    /// <summary>
    /// Encodes a call that settles the channel like <see cref="Settle"/> and refunds the remainder to the payer. The voucher signature can be empty if the
    /// payee claims no more than has already been settled.
    /// </summary>
    public static byte[] Close(ReadOnlySpan<byte> channelId, UInt128 cumulative, ReadOnlySpan<byte> signature) =>
        Abi.EncodeCall("close(bytes32,uint128,bytes)", channelId.ToArray(), cumulative, signature.ToArray());

    /// <summary>Encodes the payer's request to close a channel. The payer can withdraw after <see cref="CloseGraceSeconds"/>.</summary>
    public static byte[] RequestClose(ReadOnlySpan<byte> channelId) => Abi.EncodeCall("requestClose(bytes32)", channelId.ToArray());

    /// <summary>
    /// Encodes the call with which the payer withdraws a channel's unclaimed funds. The call is allowed once the grace period after the payer's close request
    /// has ended.
    /// </summary>
    public static byte[] Withdraw(ReadOnlySpan<byte> channelId) => Abi.EncodeCall("withdraw(bytes32)", channelId.ToArray());

    /// <summary>Encodes a call that reads a channel's state.</summary>
    public static byte[] GetChannel(ReadOnlySpan<byte> channelId) => Abi.EncodeCall("getChannel(bytes32)", channelId.ToArray());

    /// <summary>Decodes the return data of <see cref="GetChannel"/>. Returns null if the channel was never opened.</summary>
    /// <exception cref="FormatException">The return data is malformed.</exception>
    public static EscrowChannel? ReadChannel(ReadOnlySpan<byte> returnData)
    {
        var words = new AbiWords(returnData);
        var channel = new EscrowChannel(
            words.Address(2).ToArray(),
            words.Address(3).ToArray(),
            words.Address(4).ToArray(),
            words.Address(5).ToArray(),
            words.UInt128(6),
            words.UInt128(7),
            words.UInt64(1),
            words.Bool(0)
        );
        return channel.Payer.Span.ContainsAnyExcept((byte)0) ? channel : null;
    }
}
