using System.Text;
using Hyperspace.Actors.Runtime.Evm;

namespace Hyperspace.Actors.Micropayments.Wallet;

/// <summary>Derives the EIP-3009 nonces of transfers from their IDs, so that the token itself rejects a second transfer with the same ID.</summary>
internal static class TransferNonces
{
    private static ReadOnlySpan<byte> DebtPrefix => "hap-debt"u8;

    /// <summary>Returns the nonce of a plain transfer.</summary>
    public static byte[] ForTransfer(string id) => Keccak256.Hash(Encoding.UTF8.GetBytes($"hyperspace-transfer {id}"));

    /// <summary>
    /// Returns the nonce of a debt payment. The nonce is derived from both peer IDs, so that no other pair of peers can claim the transfer as theirs.
    /// </summary>
    public static byte[] ForDebt(string debtor, string creditor, string id) =>
        [.. DebtPrefix, .. Keccak256.Hash(Encoding.UTF8.GetBytes($"{debtor} {creditor} {id}")).AsSpan(DebtPrefix.Length)];

    /// <summary>
    /// Returns whether a nonce is reserved for debt payments. A sale must reject such a nonce, or one transfer would pay for both the debt and the sale.
    /// </summary>
    public static bool IsForDebt(ReadOnlySpan<byte> nonce) => nonce.StartsWith(DebtPrefix);
}
