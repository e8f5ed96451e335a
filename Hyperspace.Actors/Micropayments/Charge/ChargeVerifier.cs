using System.Buffers.Text;
using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.Wallet;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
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
    public bool IsMetered => MinMicro is not null;

    /// <summary>The lowest cost of a metered request, or null if the price is fixed.</summary>
    public ulong? MinMicro { get; init; }

    /// <summary>Returns the query for collecting the lowest cost with a scheme.</summary>
    public RouteQuery ToQuery(PaymentScheme scheme) => new(scheme, MinMicro ?? Price.MicroUnits);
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

    /// <summary>The lowest amount that the request can cost.</summary>
    public ulong MinMicro { get; init; }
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

    /// <summary>Creates a new, unique payment challenge for an HTTP route, with payment options for the specified chains or else all.</summary>
    public ChargeChallenge CreateChallenge(ChargeRoute route, string error, IEnumerable<ChainOptions>? collectible = null)
    {
        var expires = MppReceipt.FormatRfc3339(time.GetUtcNow() + options.ChallengeLifetime);
        var opaque = CanonicalJson.ToBase64Url(new JsonObject { ["nonce"] = Base64Url.EncodeToString(random(NonceSize)), ["resource"] = route.Path });
        var units = route.Price.MicroUnits;
        var offered = route.IsMetered ? [] : (collectible ?? GetChains(route.Price.Currency)).ToList();
        var x402 = new X402PaymentRequired(GetUrl(route), route.Description, error, [.. offered.Select(chain => CreateRequirements(chain, units))]);
        return new ChargeChallenge([.. offered.Select(CreateMppHeader)], x402);

        string CreateMppHeader(ChainOptions chain)
        {
            var unsigned = new MppChallenge("", Realm, EvmCharge.Method, EvmCharge.Intent, EncodeRequest(chain, units))
            {
                Description = route.Description,
                Digest = route.Digest,
                Expires = expires,
                Opaque = opaque,
            };
            return key.Issue(unsigned).ToHeader();
        }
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
        if (!IsIssuedFor(challenge, route))
        {
            return Reject(PaymentProblem.InvalidChallenge("The challenge was issued for a different request. Use the challenge in this response."));
        }

        var target = FindChain(challenge, route);
        if (target is null || challenge.Request != EncodeRequest(target, route.Price.MicroUnits))
        {
            return Reject(
                PaymentProblem.InvalidChallenge("The price or payment method has changed since the challenge was issued. Use the challenge in this response.")
            );
        }

        return VerifyMppPayload(credential, target, route);
    }

    private bool IsIssuedFor(MppChallenge challenge, ChargeRoute route)
    {
        var opaque = CanonicalJson.FromBase64Url(challenge.Opaque ?? "") ?? [];
        var path = JsonObjectMembers.GetString(opaque, "resource");
        return path == route.Path && challenge.Digest == route.Digest && challenge.Realm == Realm;
    }

    private ChainOptions? FindChain(MppChallenge challenge, ChargeRoute route)
    {
        var request = CanonicalJson.FromBase64Url(challenge.Request);
        if (request?["methodDetails"] is not JsonObject details)
        {
            return null;
        }

        var chainId = JsonObjectMembers.GetUInt64(details, "chainId");
        return GetChains(route.Price.Currency).FirstOrDefault(chain => chain.ChainId == chainId);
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
        if (X402Payment.Read(header) is { } exact)
        {
            return VerifyExact(exact, route);
        }

        if (UptoPayment.Read(header) is { } upto)
        {
            return VerifyUpto(upto, route);
        }

        return Reject(
            PaymentProblem.Malformed(
                "Invalid payment: expected base64-encoded {x402Version: 2, resource, accepted, payload}. "
                    + "The authorization must have integers as decimal strings and a 65-byte signature."
            )
        );
    }

    private (VerifiedCharge? Charge, PaymentProblem? Problem) VerifyExact(X402Payment payment, ChargeRoute route)
    {
        // A payment without a resource is bound to the first request that it is sent with.
        if (payment.Url is { } url && url != GetUrl(route))
        {
            return Reject(OtherResource);
        }

        var target = GetChains(route.Price.Currency).FirstOrDefault(chain => chain.ChainId == payment.Accepted.ChainId);
        if (target is null || !payment.Accepted.Equals(CreateRequirements(target, route.Price.MicroUnits)))
        {
            return Reject(
                PaymentProblem.InvalidChallenge(
                    "The payment's 'accepted' field does not match any offered payment option. Choose an option from this response."
                )
            );
        }

        return Verify(payment.Transfer, target, route, PaymentProtocol.X402);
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

        var target = GetChains(route.Price.Currency).FirstOrDefault(chain => X402Version1.GetNetworkName(chain.ChainId) == network);
        return target is null ? Reject(OtherNetwork) : Verify(transfer, target, route, PaymentProtocol.X402Version1);
    }

    // PaymentRoutes and PermitCheck check the settler and the allowance, which need the network.
    private (VerifiedCharge? Charge, PaymentProblem? Problem) VerifyUpto(UptoPayment payment, ChargeRoute route)
    {
        var chain = GetChains(route.Price.Currency).FirstOrDefault(candidate => EvmText.FormatNetwork(candidate.ChainId) == payment.Network);
        if (chain is null)
        {
            return Reject(OtherNetwork);
        }

        if (payment.Url is { } url && url != GetUrl(route))
        {
            return Reject(OtherResource);
        }

        var permit = payment.Permit;
        if (!permit.Spender.Span.SequenceEqual(Permit2Authorization.UptoProxy.Span))
        {
            return Reject(
                PaymentProblem.NotVerified($"The permit's spender must be x402's upto proxy, {Hex.Checksummed(Permit2Authorization.UptoProxy.Span)}.")
            );
        }

        if (!permit.Token.Span.SequenceEqual(chain.Token.Address.Span))
        {
            return Reject(PaymentProblem.NotVerified($"The permit's token must be {Hex.Checksummed(chain.Token.Address.Span)}."));
        }

        return Verify(new SignedTransfer(permit.Transfer, payment.Signature), chain, route, PaymentProtocol.X402, permit);
    }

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
        if (route.IsMetered && permit is null)
        {
            return Reject(PaymentProblem.InvalidChallenge("This resource is charged per token. Choose an option from this response."));
        }

        var authorization = transfer.Authorization;
        var payTo = GetPayTo(chain);
        var now = time.GetUtcNow();
        var problem = CheckTerms(authorization, payTo.Span, route, now) ?? CheckSignature(transfer, chain, permit);
        if (problem is not null)
        {
            return Reject(problem);
        }

        var accepted = new ChargeAuthorization(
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
        };
        var charge = new VerifiedCharge(accepted, protocol)
        {
            ExpiryProblem = CheckExpiry(authorization, now),
            MinMicro = route.MinMicro ?? route.Price.MicroUnits,
        };
        return (charge, null);
    }

    private static PaymentProblem? CheckTerms(TransferAuthorization authorization, ReadOnlySpan<byte> payTo, ChargeRoute route, DateTimeOffset now)
    {
        if (!authorization.To.Span.SequenceEqual(payTo))
        {
            return PaymentProblem.NotVerified("The authorization's recipient does not match the wallet address in the payment request.");
        }

        if (authorization.Value != route.Price.MicroUnits)
        {
            return PaymentProblem.Insufficient(
                $"The authorization is for {authorization.Value} token units, but the price is exactly {route.Price.MicroUnits}."
            );
        }

        if (TransferNonces.IsForDebt(authorization.Nonce.Span))
        {
            return PaymentProblem.NotVerified("The authorization's nonce is reserved for debt payments. Use a random nonce.");
        }

        var maxValidAfter = (ulong)(now + ChargeState.MaxStartDelay).ToUnixTimeSeconds();
        if (authorization.ValidAfter > maxValidAfter)
        {
            return PaymentProblem.NotVerified(
                $"The authorization becomes valid more than {ChargeState.MaxStartDelay.TotalMinutes:0} minutes from now. Check the client's clock."
            );
        }

        return null;
    }

    private PaymentProblem? CheckSignature(SignedTransfer transfer, ChainOptions chain, Permit2Authorization? permit)
    {
        if (permit is not null)
        {
            if (Secp256k1.Library.IsSignedBy(transfer.Authorization.From.Span, permit.Digest(chain.ChainId), transfer.Signature.Span))
            {
                return null;
            }

            return PaymentProblem.NotVerified($"Invalid signature: the payer must sign this permit in Permit2's EIP-712 domain on chain {chain.ChainId}.");
        }

        var token = _domains.GetValue(chain, static c => new TokenDomain(c.Token.Name, c.Token.Version, c.ChainId, c.Token.Address.Span));
        if (transfer.Authorization.IsSigned(token, transfer.Signature.Span))
        {
            return null;
        }

        return PaymentProblem.NotVerified(
            $"Invalid signature: the payer must sign this authorization in the token's EIP-712 domain ({chain.Token.Name}, version "
                + $"{chain.Token.Version}, chain {chain.ChainId}). The signature must be 65 bytes with a low s value, and v must be 27 or 28."
        );
    }

    private PaymentProblem? CheckExpiry(TransferAuthorization authorization, DateTimeOffset now)
    {
        var minValidBefore = Math.Max((ulong)now.ToUnixTimeSeconds(), authorization.ValidAfter) + (ulong)options.MinValidity.TotalSeconds;
        if (authorization.ValidBefore >= minValidBefore)
        {
            return null;
        }

        return PaymentProblem.Expired(
            $"The authorization must remain valid for at least {options.MinValidity.TotalSeconds:0} seconds so that it can be "
                + $"settled. Pay again using a new challenge."
        );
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
