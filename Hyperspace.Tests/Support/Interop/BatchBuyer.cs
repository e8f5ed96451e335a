using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Interop;

/// <summary>Creates <c>batch-settlement</c> payloads with the product's signer and encoder, for a wallet that is derived from a label.</summary>
internal sealed class BatchBuyer
{
    private readonly BatchSigner _signer;

    public BatchBuyer(string label, ChainOptions chain, ReadOnlyMemory<byte> payee, ReadOnlyMemory<byte> receiver)
    {
        var key = Keccak256.Hash(Encoding.UTF8.GetBytes(label));
        var wallet = Secp256k1Wallet.FromPrivateKey(key);
        (PrivateKey, _signer) = (Hex.Encode(key), new BatchSigner(chain, wallet));
        Terms = new ChannelTerms
        {
            Payer = ByteString.CopyFrom(wallet.Address.Span),
            AuthorizedSigner = ByteString.CopyFrom(wallet.Address.Span),
            Payee = ByteString.CopyFrom(payee.Span),
            Receiver = ByteString.CopyFrom(receiver.Span),
            Token = ByteString.CopyFrom(chain.Token.Address.Span),
            Salt = ByteString.CopyFrom(new byte[32]),
            WithdrawDelaySeconds = (uint)chain.WithdrawDelay.TotalSeconds,
            Escrow = ByteString.CopyFrom(BatchContract.Address.Span),
            ChainId = chain.ChainId,
            Domain = (uint)ChannelDomain.Batch,
        };
    }

    public string PrivateKey { get; }

    /// <summary>The channel's terms. Changes apply to later payloads.</summary>
    public ChannelTerms Terms { get; }

    /// <summary>Creates a deposit payload. Deposits with different <paramref name="before"/> totals have different nonces.</summary>
    public JsonObject Deposit(ulong amount, ulong cumulative, ulong before = 0, int validSeconds = 1800)
    {
        var deposit = _signer.SignDeposit(Terms, before, before + amount, (ulong)(DateTimeOffset.UtcNow.ToUnixTimeSeconds() + validSeconds));
        return BatchFacilitator.ToPayload(new BatchCalls { Terms = Terms, Deposit = deposit }, _signer.SignVoucher(Terms, cumulative));
    }

    /// <summary>Encodes a deposit that reaches the escrow without the seller. Each <paramref name="number"/> gives a different nonce.</summary>
    public byte[] EncodeDeposit(ulong amount, ulong number) =>
        BatchContract.Encode(new BatchCalls { Terms = Terms, Deposit = _signer.SignDeposit(Terms, number, number + amount, uint.MaxValue) });

    public JsonObject Voucher(ulong cumulative)
    {
        var payload = Deposit(1, cumulative);
        payload.Remove("deposit");
        payload["type"] = "voucher";
        return payload;
    }

    public JsonObject Refund(ulong cumulative, ulong? amount = null)
    {
        var payload = Voucher(cumulative);
        payload["type"] = "refund";
        if (amount is { } micro)
        {
            payload["amount"] = micro.ToString(CultureInfo.InvariantCulture);
        }

        return payload;
    }

    /// <summary>Posts a JSON body, with a payment if <paramref name="payload"/> is not null. Returns the response's status and body.</summary>
    public static async Task<(int Status, string Body)> PostAsync(HttpClient http, Uri url, string body, JsonObject? payload, ulong price, string? key = null)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, url) { Content = new StringContent(body) };
        if (payload is not null)
        {
            request.Headers.Add(X402Headers.Signature, X402Headers.Write(ToPayment(payload, price)));
            request.Headers.Add("Idempotency-Key", key is null ? [] : [key]);
        }

        using var response = await http.SendAsync(request);
        return ((int)response.StatusCode, await response.Content.ReadAsStringAsync());
    }

    /// <summary>Wraps a payload in the JSON of a <c>PAYMENT-SIGNATURE</c> header.</summary>
    public static JsonObject ToPayment(JsonObject payload, ulong price) =>
        new()
        {
            ["x402Version"] = 2,
            ["accepted"] = new JsonObject
            {
                ["scheme"] = "batch-settlement",
                ["network"] = "eip155:8453",
                ["amount"] = price.ToString(CultureInfo.InvariantCulture),
            },
            ["payload"] = payload.DeepClone(),
        };
}
