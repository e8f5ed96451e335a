using System.Buffers;
using System.Text;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Actors.Micropayments.Wallet;

/// <summary>
/// Proves that the holder of the wallet key ordered a transfer. That holder could move the funds without the peer anyway. The API token is not enough,
/// because transfers are exempt from the daily limit. The peer itself never signs an approval.
/// </summary>
public static class TransferApproval
{
    /// <summary>Returns the approval (<c>0x…</c>) of an order.</summary>
    public static string Sign(TransferOrder order, IWallet wallet)
    {
        ArgumentNullException.ThrowIfNull(order);
        ArgumentNullException.ThrowIfNull(wallet);
        return Hex.Encode(wallet.SignDigest(Digest(order)));
    }

    /// <summary>Returns whether the wallet with the specified address approved exactly this order.</summary>
    internal static bool IsValid(TransferOrder order, string approval, ReadOnlySpan<byte> wallet) =>
        Hex.TryParse(approval, out var signature) && Secp256k1.Library.IsSignedBy(wallet, Digest(order), signature);

    private static byte[] Digest(TransferOrder order)
    {
        var writer = new ArrayBufferWriter<byte>();
        SignedBytes.Append(writer, "hyperspace-transfer-approval"u8);
        SignedBytes.Append(writer, Encoding.UTF8.GetBytes(order.Id));
        SignedBytes.Append(writer, order.ChainId);
        SignedBytes.Append(writer, Encoding.UTF8.GetBytes(order.To));
        SignedBytes.Append(writer, order.AmountMicro);
        SignedBytes.Append(writer, Encoding.UTF8.GetBytes(order.Creditor ?? ""));
        return Keccak256.Hash(writer.WrittenSpan);
    }
}
