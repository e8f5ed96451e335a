using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Tests.Micropayments.Charge;

/// <summary>An MPP and x402 test client that can also create invalid payments.</summary>
internal sealed class Payer(string label = "payer")
{
    public static readonly ChainOptions Chain = ChainOf(808080, 0xaa);

    public IWallet Wallet { get; } = Secp256k1Wallet.FromPrivateKey(Keccak256.Hash(Encoding.UTF8.GetBytes(label)));

    public string Address => Hex.Encode(Wallet.Address.Span);

    public PayerKey Key => new($"{Address}:USDC");

    public static ChainOptions ChainOf(ulong id, byte token) =>
        new()
        {
            Name = "local",
            ChainId = id,
            RpcUrl = new Uri("http://127.0.0.1:1"),
            Token = new ChainToken(Enumerable.Repeat(token, 20).ToArray(), "Test USD", "2", "USDC"),
        };

    public SignedTransfer Sign(TransferAuthorization authorization, ChainOptions? chain = null)
    {
        chain ??= Chain;
        var domain = new TokenDomain(chain.Token.Name, chain.Token.Version, chain.ChainId, chain.Token.Address.Span);
        return new SignedTransfer(authorization, Wallet.SignDigest(authorization.Digest(domain)));
    }

    /// <summary>Creates a credential for an MPP challenge. A framed nonce matches the behavior of mppx 0.13 and later.</summary>
    public string Mpp(
        string header,
        Func<TransferAuthorization, TransferAuthorization>? change = null,
        ChainOptions? chain = null,
        Action<JsonObject>? alter = null,
        bool isFramed = false
    )
    {
        var challenge = Assert.Single(MppChallenge.ReadAll([header]));
        var request = CanonicalJson.FromBase64Url(challenge.Request)!;
        Assert.True(EvmText.TryParseBytes(JsonObjectMembers.GetString(request, "recipient"), 20, out var recipient));
        Assert.True(EvmText.TryParseUnits(JsonObjectMembers.GetString(request, "amount"), out var units));
        var expires = (ulong)DateTimeOffset.Parse(challenge.Expires!, System.Globalization.CultureInfo.InvariantCulture).ToUnixTimeSeconds();
        var authorization = new TransferAuthorization(
            Wallet.Address,
            recipient,
            units,
            0,
            expires,
            (isFramed ? EvmCharge.ComputeFramedNonce(challenge.Id, challenge.Realm) : EvmCharge.ComputeNonce(challenge.Id, challenge.Realm))
        );
        var payload = EvmCharge.CreatePayload(Sign(change?.Invoke(authorization) ?? authorization, chain));
        alter?.Invoke(payload);
        return new MppCredential(challenge, payload, EvmText.FormatSource((chain ?? Chain).ChainId, Wallet.Address.Span)).ToHeader();
    }

    /// <inheritdoc cref="X402(string, DateTimeOffset, Func{TransferAuthorization, TransferAuthorization}, Func{X402Payment, X402Payment})"/>
    public string X402(
        X402PaymentRequired required,
        DateTimeOffset now,
        Func<TransferAuthorization, TransferAuthorization>? change = null,
        Func<X402Payment, X402Payment>? alter = null
    ) => X402(required.ToHeader(), now, change, alter);

    /// <summary>Creates a payment for an x402 challenge.</summary>
    public string X402(
        string header,
        DateTimeOffset now,
        Func<TransferAuthorization, TransferAuthorization>? change = null,
        Func<X402Payment, X402Payment>? alter = null
    )
    {
        var required = X402Headers.Read(header)!;
        var accepted = X402Requirements.Read(required["accepts"]![0]!.AsObject())!;
        var seconds = (ulong)now.ToUnixTimeSeconds();
        var authorization = new TransferAuthorization(
            Wallet.Address,
            accepted.PayTo,
            accepted.Units,
            seconds - 600,
            seconds + accepted.MaxTimeoutSeconds,
            RandomNumberGenerator.GetBytes(32)
        );
        var payment = new X402Payment((string?)required["resource"]!["url"], accepted, Sign(change?.Invoke(authorization) ?? authorization));
        return (alter?.Invoke(payment) ?? payment).ToHeader();
    }

    /// <summary>Creates the JSON of a payment for an x402 <c>upto</c> option.</summary>
    public JsonObject Upto(JsonNode offer, Func<Permit2Authorization, Permit2Authorization>? change = null, ulong chainId = 8453)
    {
        Assert.True(EvmText.TryParseUnits((string?)offer["amount"], out var units));
        var deadline = (ulong)DateTimeOffset.UtcNow.AddMinutes(30).ToUnixTimeSeconds();
        var transfer = new TransferAuthorization(Wallet.Address, Hex.Parse((string)offer["payTo"]!), units, 0, deadline, RandomNumberGenerator.GetBytes(32));
        var permit = new Permit2Authorization(
            transfer,
            Hex.Parse((string)offer["asset"]!),
            Permit2Authorization.UptoProxy,
            Hex.Parse((string)offer["extra"]!["facilitatorAddress"]!)
        );
        permit = change?.Invoke(permit) ?? permit;
        return new JsonObject
        {
            ["x402Version"] = 2,
            ["accepted"] = offer.DeepClone(),
            ["payload"] = UptoPayment.CreatePayload(permit, Wallet.SignDigest(permit.Digest(chainId))),
        };
    }

    /// <summary>Creates an authorization for the charge state, which does not verify signatures.</summary>
    public ChargeAuthorization Authorization(int nonce, ulong micro, DateTimeOffset now, ulong chainId = 808080, TimeSpan? validity = null) =>
        new(
            chainId,
            Hex.Encode(Chain.Token.Address.Span),
            Address,
            "0x" + new string('b', 40),
            Amount.MicroUsdc(micro),
            0,
            (ulong)(now + (validity ?? TimeSpan.FromMinutes(30))).ToUnixTimeSeconds(),
            "0x" + nonce.ToString("x64", System.Globalization.CultureInfo.InvariantCulture),
            "0x" + new string('c', 130)
        );
}
