using System.Buffers.Text;
using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Evm;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.Wallet;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>An HTTP resource that is charged per request.</summary>
/// <param name="Path">The path and query, relative to the public address. Credentials are bound to this value.</param>
/// <param name="Price">The price of one request.</param>
/// <param name="Description">A human-readable description of the resource.</param>
/// <param name="Digest">The RFC 9530 digest of the request body, to which MPP credentials are bound, or null if there is no body.</param>
internal sealed record ChargeRoute(string Path, Amount Price, string Description, string? Digest)
{
    /// <summary>Whether <see cref="Price"/> is only a maximum. If true, only the <c>upto</c> scheme is accepted.</summary>
    public bool IsMetered { get; init; }
}

/// <summary>The protocol that carries an HTTP payment.</summary>
internal enum PaymentProtocol
{
    /// <summary>MPP, using the <c>Authorization: Payment</c> header.</summary>
    Mpp,

    /// <summary>x402 version 2, using the <c>PAYMENT-SIGNATURE</c> header.</summary>
    X402,

    /// <summary>x402 version 1, using the <c>X-PAYMENT</c> header.</summary>
    X402Version1,
}

/// <summary>A verified payment that a payer signed for a specific HTTP resource and price.</summary>
/// <param name="Authorization">The signed authorization.</param>
/// <param name="Protocol">The protocol that carried the credential.</param>
internal sealed record VerifiedCharge(ChargeAuthorization Authorization, PaymentProtocol Protocol)
{
    /// <summary>
    /// The error to return if the payment expires too soon, or null if enough time is left. Ignore this error if the same payment was already accepted earlier.
    /// </summary>
    public PaymentProblem? ExpiryProblem { get; init; }
}

/// <summary>
/// The payment requirements in an HTTP 402 response. For MPP, they are sent in <c>WWW-Authenticate</c> headers. For x402, they are sent in a header or in the
/// body.
/// </summary>
internal sealed record ChargeChallenge(IReadOnlyList<string> Mpp, X402PaymentRequired X402);

/// <summary>
/// Issues payment challenges and verifies credentials for MPP <c>evm/charge</c>, x402 <c>exact</c> and <c>upto</c>. A challenge's ID proves that this peer
/// issued it. Reused authorizations are detected separately, by <see cref="ChargeState"/>. This type is stateless and thread-safe, and needs no network access.
/// </summary>
internal sealed class ChargeVerifier(
    PayOptions options,
    IChains chains,
    ReadOnlyMemory<byte> wallet,
    ChallengeKey key,
    TimeProvider time,
    Func<int, byte[]> random
)
{
    private const int NonceSize = 16;
    private static readonly PaymentProblem OtherResource = PaymentProblem.InvalidChallenge(
        "The payment is for a different resource. Pay for the resource in this response."
    );
    private static readonly PaymentProblem OtherNetwork = PaymentProblem.InvalidChallenge(
        "The network is not one of the offered payment options. Choose an option from this response."
    );
    private readonly ConditionalWeakTable<ChainOptions, TokenDomain> _domains = [];
    private readonly Uri _url = options.PublicUrl ?? new Uri($"http://{options.Listen}");

    /// <summary>The realm that is sent to clients in challenges.</summary>
    public string Realm => _url.Authority;

    /// <summary>Returns whether any configured chain has a token in the specified currency.</summary>
    public bool Accepts(Currency currency) => GetChains(currency).Any();

    /// <summary>Creates a new, unique payment challenge for an HTTP route, with payment options for every supported chain.</summary>
    public ChargeChallenge CreateChallenge(ChargeRoute route, string error)
    {
        var expires = MppReceipt.FormatRfc3339(time.GetUtcNow() + options.ChallengeLifetime);
        var opaque = CanonicalJson.ToBase64Url(new JsonObject { ["nonce"] = Base64Url.EncodeToString(random(NonceSize)), ["resource"] = route.Path });
        var units = route.Price.MicroUnits;
        var offered = route.IsMetered ? [] : GetChains(route.Price.Currency).ToList();
        return new ChargeChallenge(
            [
                .. offered.Select(chain =>
                    key.Issue(
                            new MppChallenge("", Realm, EvmCharge.Method, EvmCharge.Intent, EncodeRequest(chain, units))
                            {
                                Description = route.Description,
                                Digest = route.Digest,
                                Expires = expires,
                                Opaque = opaque,
                            }
                        )
                        .ToHeader()
                ),
            ],
            new X402PaymentRequired(GetUrl(route), route.Description, error, [.. offered.Select(chain => CreateRequirements(chain, units))])
        );
    }

    /// <summary>Creates the <c>upto</c> payment option for a route on a chain.</summary>
    public JsonObject CreateUptoOffer(ChargeRoute route, ChainOptions chain, string settler) =>
        UptoPayment.CreateRequirements(CreateRequirements(chain, route.Price.MicroUnits), settler);

    /// <summary>Verifies an MPP credential (<c>Authorization: Payment …</c>) for a route.</summary>
    public (VerifiedCharge? Charge, PaymentProblem? Problem) VerifyMpp(string header, ChargeRoute route)
    {
        if (MppCredential.Read(header) is not { } credential)
        {
            return Reject(
                PaymentProblem.Malformed(
                    "Invalid credential: expected base64url-encoded {challenge, payload}. Echo the challenge's parameters unchanged, as strings."
                )
            );
        }

        var challenge = credential.Challenge;
        if (challenge.Method != EvmCharge.Method || challenge.Intent != EvmCharge.Intent)
        {
            return Reject(PaymentProblem.Unsupported("This resource requires the evm/charge payment method."));
        }

        if (!key.Verify(challenge))
        {
            return Reject(PaymentProblem.InvalidChallenge("The challenge was not issued by this peer. Use the challenge in this response, unchanged."));
        }

        // A valid ID proves that the parameters below are unchanged since the challenge was issued.
        if (
            JsonObjectMembers.GetString(CanonicalJson.FromBase64Url(challenge.Opaque ?? "") ?? [], "resource") != route.Path
            || challenge.Digest != route.Digest
            || challenge.Realm != Realm
        )
        {
            return Reject(PaymentProblem.InvalidChallenge("The challenge was issued for a different request. Use the challenge in this response."));
        }

        var request = CanonicalJson.FromBase64Url(challenge.Request);
        if (
            request?["methodDetails"] is not JsonObject details
            || JsonObjectMembers.GetUInt64(details, "chainId") is not { } chainId
            || GetChains(route.Price.Currency).FirstOrDefault(chain => chain.ChainId == chainId) is not { } target
            || challenge.Request != EncodeRequest(target, route.Price.MicroUnits)
        )
        {
            return Reject(
                PaymentProblem.InvalidChallenge("The price or payment method has changed since the challenge was issued. Use the challenge in this response.")
            );
        }

        return VerifyMppPayload(credential, target, route);
    }

    private (VerifiedCharge? Charge, PaymentProblem? Problem) VerifyMppPayload(MppCredential credential, ChainOptions target, ChargeRoute route)
    {
        var challenge = credential.Challenge;
        if (EvmCharge.ReadPayload(credential.Payload) is not { } transfer)
        {
            return Reject(
                PaymentProblem.Malformed(
                    "Invalid authorization payload: expected type, from, to, value, validAfter, validBefore, nonce and a 65-byte signature, with "
                        + "integers as decimal strings."
                )
            );
        }

        if (
            credential.Source is { } source
            && !source.Equals(EvmText.FormatSource(target.ChainId, transfer.Authorization.From.Span), StringComparison.OrdinalIgnoreCase)
        )
        {
            return Reject(
                PaymentProblem.NotVerified("The payment credential's 'source' field does not match the wallet address that signed the authorization.")
            );
        }

        if (!EvmCharge.IsNonceForChallenge(transfer.Authorization.Nonce.Span, challenge))
        {
            return Reject(PaymentProblem.NotVerified("The nonce is not the keccak256 hash of the challenge's id and realm."));
        }

        var (charge, problem) = Verify(transfer, target, route, PaymentProtocol.Mpp);
        var isCurrent =
            DateTimeOffset.TryParse(challenge.Expires, CultureInfo.InvariantCulture, DateTimeStyles.RoundtripKind, out var expires)
            && time.GetUtcNow() <= expires + ChargeState.ClockSkew;
        if (charge is not null && !isCurrent)
        {
            return (charge with { ExpiryProblem = PaymentProblem.Expired("The challenge has expired. Use the challenge in this response.") }, null);
        }

        return (charge, problem);
    }

    /// <summary>Verifies an x402 payment (<c>PAYMENT-SIGNATURE</c>) for a priced URL.</summary>
    public (VerifiedCharge? Charge, PaymentProblem? Problem) VerifyX402(string header, ChargeRoute route)
    {
        if (X402Payment.Read(header) is not { } payment)
        {
            return UptoPayment.Read(header) is { } upto
                ? VerifyUpto(upto, route)
                : Reject(
                    PaymentProblem.Malformed(
                        "Invalid payment: expected base64-encoded {x402Version: 2, resource, accepted, payload}. "
                            + "The authorization must have integers as decimal strings and a 65-byte signature."
                    )
                );
        }

        // A payment without a resource is bound to the first request that it is sent with.
        if (payment.Url is { } url && url != GetUrl(route))
        {
            return Reject(OtherResource);
        }

        return
            GetChains(route.Price.Currency).FirstOrDefault(chain => chain.ChainId == payment.Accepted.ChainId) is not { } target
            || !payment.Accepted.Equals(CreateRequirements(target, route.Price.MicroUnits))
            ? Reject(
                PaymentProblem.InvalidChallenge(
                    "The payment's 'accepted' field does not match any offered payment option. Choose an option from this response."
                )
            )
            : Verify(payment.Transfer, target, route, PaymentProtocol.X402);
    }

    /// <summary>Verifies an x402 version 1 payment (<c>X-PAYMENT</c>) for a route.</summary>
    public (VerifiedCharge? Charge, PaymentProblem? Problem) VerifyX402Version1(string header, ChargeRoute route)
    {
        if (X402Version1.Read(header) is not var (network, transfer))
        {
            return Reject(
                PaymentProblem.Malformed(
                    "Invalid payment: expected base64-encoded {x402Version: 1, scheme: \"exact\", network, payload}. "
                        + "The authorization must have integers as decimal strings and a 65-byte signature."
                )
            );
        }

        return GetChains(route.Price.Currency).FirstOrDefault(chain => X402Version1.GetNetworkName(chain.ChainId) == network) is not { } target
            ? Reject(OtherNetwork)
            : Verify(transfer, target, route, PaymentProtocol.X402Version1);
    }

    // UptoOffers checks the settler and the allowance, which need the network.
    private (VerifiedCharge? Charge, PaymentProblem? Problem) VerifyUpto(UptoPayment payment, ChargeRoute route) =>
        GetChains(route.Price.Currency).FirstOrDefault(chain => EvmText.FormatNetwork(chain.ChainId) == payment.Network) switch
        {
            null => Reject(OtherNetwork),
            _ when payment.Url is { } url && url != GetUrl(route) => Reject(OtherResource),
            _ when !payment.Permit.Spender.Span.SequenceEqual(Permit2Authorization.UptoProxy.Span) => Reject(
                PaymentProblem.NotVerified($"The permit's spender must be x402's upto proxy, {Hex.Checksummed(Permit2Authorization.UptoProxy.Span)}.")
            ),
            var chain when !payment.Permit.Token.Span.SequenceEqual(chain.Token.Address.Span) => Reject(
                PaymentProblem.NotVerified($"The permit's token must be {Hex.Checksummed(chain.Token.Address.Span)}.")
            ),
            var chain => Verify(new SignedTransfer(payment.Permit.Transfer, payment.Signature), chain, route, PaymentProtocol.X402, payment.Permit),
        };

    /// <summary>
    /// Verifies that a payment authorization pays the exact price to this peer and is signed by the payer. The authorization must stay valid long enough to be
    /// settled. There is no upper limit on its expiry time. An authorization that becomes valid slightly in the future is accepted now and settled later.
    /// </summary>
    private (VerifiedCharge? Charge, PaymentProblem? Problem) Verify(
        SignedTransfer transfer,
        ChainOptions chain,
        ChargeRoute route,
        PaymentProtocol protocol,
        Permit2Authorization? permit = null
    )
    {
        var authorization = transfer.Authorization;
        var payTo = GetPayTo(chain);
        var now = time.GetUtcNow();
        var token = _domains.GetValue(chain, static c => new TokenDomain(c.Token.Name, c.Token.Version, c.ChainId, c.Token.Address.Span));
        var maxValidAfter = (ulong)(now + ChargeState.MaxStartDelay).ToUnixTimeSeconds();
        var minValidBefore = Math.Max((ulong)now.ToUnixTimeSeconds(), authorization.ValidAfter) + (ulong)options.MinValidity.TotalSeconds;
        return authorization switch
        {
            _ when route.IsMetered && permit is null => Reject(
                PaymentProblem.InvalidChallenge("This resource is charged per token. Choose an option from this response.")
            ),
            _ when !authorization.To.Span.SequenceEqual(payTo.Span) => Reject(
                PaymentProblem.NotVerified("The authorization's recipient does not match the wallet address in the payment request.")
            ),
            _ when authorization.Value != route.Price.MicroUnits => Reject(
                PaymentProblem.Insufficient($"The authorization is for {authorization.Value} token units, but the price is exactly {route.Price.MicroUnits}.")
            ),
            _ when TransferNonces.IsForDebt(authorization.Nonce.Span) => Reject(
                PaymentProblem.NotVerified("The authorization's nonce is reserved for debt payments. Use a random nonce.")
            ),
            _ when authorization.ValidAfter > maxValidAfter => Reject(
                PaymentProblem.NotVerified(
                    $"The authorization becomes valid more than {ChargeState.MaxStartDelay.TotalMinutes:0} minutes from now. Check the client's clock."
                )
            ),
            _ when permit is not null && !Secp256k1.Library.IsSignedBy(authorization.From.Span, permit.Digest(chain.ChainId), transfer.Signature.Span) =>
                Reject(PaymentProblem.NotVerified($"Invalid signature: the payer must sign this permit in Permit2's EIP-712 domain on chain {chain.ChainId}.")),
            _ when permit is null && !authorization.IsSigned(token, transfer.Signature.Span) => Reject(
                PaymentProblem.NotVerified(
                    $"Invalid signature: the payer must sign this authorization in the token's EIP-712 domain ({chain.Token.Name}, version "
                        + $"{chain.Token.Version}, chain {chain.ChainId}). The signature must be 65 bytes with a low s value, and v must be 27 or 28."
                )
            ),
            _ => (
                new VerifiedCharge(
                    new ChargeAuthorization(
                        chain.ChainId,
                        Hex.Encode(chain.Token.Address.Span),
                        Hex.Encode(authorization.From.Span),
                        Hex.Encode(authorization.To.Span),
                        route.Price,
                        authorization.ValidAfter,
                        authorization.ValidBefore,
                        Hex.Encode(authorization.Nonce.Span),
                        Hex.Encode(transfer.Signature.Span)
                    )
                    {
                        Settler = permit is null ? null : Hex.Encode(permit.Settler.Span),
                        IsPayout = !payTo.Span.SequenceEqual(wallet.Span),
                    },
                    protocol
                )
                {
                    ExpiryProblem =
                        authorization.ValidBefore >= minValidBefore
                            ? null
                            : PaymentProblem.Expired(
                                $"The authorization must remain valid for at least {options.MinValidity.TotalSeconds:0} seconds so that it can be "
                                    + $"settled. Pay again using a new challenge."
                            ),
                },
                null
            ),
        };
    }

    private IEnumerable<ChainOptions> GetChains(Currency currency) => chains.All.Where(chain => chain.Token.Currency == currency.Code);

    private ReadOnlyMemory<byte> GetPayTo(ChainOptions chain) => chain.PayoutAddress ?? wallet;

    /// <summary>Returns the public URL of a route.</summary>
    public string GetUrl(ChargeRoute route) => new Uri(_url, route.Path).AbsoluteUri;

    private string EncodeRequest(ChainOptions chain, ulong units) =>
        CanonicalJson.ToBase64Url(EvmCharge.CreateRequest(chain.ChainId, chain.Token.Address.Span, GetPayTo(chain).Span, units));

    private X402Requirements CreateRequirements(ChainOptions chain, ulong units) =>
        new(chain.ChainId, units, chain.Token.Address, GetPayTo(chain), (ulong)options.ChallengeLifetime.TotalSeconds, chain.Token.Name, chain.Token.Version);

    private static (VerifiedCharge?, PaymentProblem?) Reject(PaymentProblem problem) => (null, problem);
}
