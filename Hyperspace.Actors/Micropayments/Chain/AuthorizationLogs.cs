using System.Numerics;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Evm;

namespace Hyperspace.Actors.Micropayments.Chain;

/// <summary>A transfer that a token logged. Addresses are lowercase hex (<c>0x…</c>).</summary>
/// <param name="From">The sender.</param>
/// <param name="To">The recipient.</param>
/// <param name="Units">The amount, in token units.</param>
/// <param name="Nonce">The nonce of the sender's EIP-3009 authorization for this transfer, or null if it had none.</param>
internal sealed record LoggedTransfer(string From, string To, BigInteger Units, string? Nonce);

/// <summary>Selects and decodes the logs of an EIP-3009 token.</summary>
internal static class AuthorizationLogs
{
    private const int AddressDigits = 2 * Secp256k1.AddressSize;
    private static readonly string UsedEvent = LogFilter.Event("AuthorizationUsed(address,bytes32)");
    private static readonly string CanceledEvent = LogFilter.Event("AuthorizationCanceled(address,bytes32)");
    private static readonly string TransferEvent = LogFilter.Event("Transfer(address,address,uint256)");

    /// <summary>Selects the one log in which a nonce was used or canceled.</summary>
    public static LogFilter Used(ReadOnlyMemory<byte> token, ReadOnlyMemory<byte> authorizer, byte[] nonce) =>
        new(token, new[] { UsedEvent, CanceledEvent }, LogFilter.Address(authorizer), Hex.Encode(nonce));

    /// <summary>Selects the transfers between two accounts.</summary>
    public static LogFilter Transfers(ReadOnlyMemory<byte> token, ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to) =>
        new(token, TransferEvent, LogFilter.Address(from), LogFilter.Address(to));

    /// <summary>Returns a token's transfers in a transaction's receipt.</summary>
    /// <exception cref="IOException">The receipt is invalid.</exception>
    public static List<LoggedTransfer> ReadTransfers(JsonElement receipt, ReadOnlyMemory<byte> token)
    {
        var address = Hex.Encode(token.Span);
        var transfers = new List<LoggedTransfer>();
        EvmLog? previous = null;
        foreach (var log in EvmLog.ReadAll(receipt.ReadMember("logs")).Where(log => log.Contract == address))
        {
            if (log.Topics is [var name, var from, var to] && name == TransferEvent && Hex.Parse(log.Data) is { Length: Keccak256.Size } amount)
            {
                // One transaction can make many transfers. Only the one directly after AuthorizationUsed belongs to the nonce.
                var nonce = previous?.Topics is [var cause, var authorizer, var used] && cause == UsedEvent && authorizer == from ? used : null;
                transfers.Add(new LoggedTransfer("0x" + from[^AddressDigits..], "0x" + to[^AddressDigits..], new AbiWords(amount).UInt256(0), nonce));
            }

            previous = log;
        }

        return transfers;
    }
}
