using System.Text;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>Converts a contract's revert data to a readable message.</summary>
internal static class RevertReason
{
    private const int MaxMessageLength = 200;

    private static readonly Dictionary<string, string> EscrowErrors = (
        (string[])
            [
                "AmountExceedsDeposit()",
                "AmountNotIncreasing()",
                "AuthorizationNotBound()",
                "ChannelAlreadyExists()",
                "ChannelFinalized()",
                "ChannelNotFound()",
                "ClaimExceedsBalance()",
                "ClaimExceedsCeiling()",
                "CloseNotReady()",
                "DepositCollectionFailed()",
                "DepositOverflow()",
                "EmptyBatch()",
                "InvalidChannel()",
                "InvalidCollector()",
                "InvalidPayee()",
                "InvalidRefundNonce()",
                "InvalidSignature()",
                "NotAuthorizedToClaim()",
                "NotAuthorizedToFinalizeWithdraw()",
                "NotAuthorizedToRefund()",
                "NotPayee()",
                "NotPayer()",
                "NotReceiverAuthorizer()",
                "NothingToWithdraw()",
                "Reentered()",
                "TransferFailed()",
                "WithdrawAmountExceedsAvailable()",
                "WithdrawDelayNotElapsed()",
                "WithdrawDelayOutOfRange()",
                "WithdrawalAlreadyPending()",
                "WithdrawalNotPending()",
                "ZeroDeposit()",
                "ZeroRefund()",
            ]
    ).ToDictionary(name => Convert.ToHexStringLower(Abi.GetSelector(name)), name => name[..^2]);

    /// <summary>
    /// Converts revert data to text. For <c>Error(string)</c>, returns the message, and for <c>Panic(uint256)</c>, the code. For an error of the escrow
    /// contract, returns the error's name. For any other error, returns the selector.
    /// </summary>
    public static string Decode(ReadOnlySpan<byte> data)
    {
        if (data.Length < 4)
        {
            return "reverted without a reason";
        }

        var selector = Convert.ToHexStringLower(data[..4]);
        try
        {
            return selector switch
            {
                "08c379a0" => DecodeString(data[4..]),
                "4e487b71" => $"panic {new AbiWords(data[4..]).UInt256(0)}",
                _ => EscrowErrors.TryGetValue(selector, out var name) ? name : $"error 0x{selector}",
            };
        }
        catch (FormatException)
        {
            return $"error 0x{selector}";
        }
    }

    private static string DecodeString(ReadOnlySpan<byte> arguments)
    {
        var words = new AbiWords(arguments);
        var length = words.UInt64(1);
        if (words.UInt64(0) != 32 || length > (ulong)(arguments.Length - 64))
        {
            throw new FormatException("The revert data is not an ABI-encoded string.");
        }

        var text = Encoding.UTF8.GetString(arguments.Slice(64, (int)Math.Min(length, MaxMessageLength)));
        return new string([.. text.Select(c => char.IsControl(c) ? ' ' : c)]);
    }
}
