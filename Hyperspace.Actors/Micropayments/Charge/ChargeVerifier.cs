using System.Buffers.Text;
using System.Globalization;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Evm;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>An HTTP resource that is charged per request.</summary>
/// <param name="Path">The path and query, relative to the public address. Credentials are bound to this value.</param>
/// <param name="Price">The price of one request.</param>
/// <param name="Description">A human-readable description of the resource.</param>
/// <param name="Digest">The RFC 9530 digest of the request body, to which MPP credentials are bound, or null if there is no body.</param>
internal sealed record ChargeRoute(string Path, Amount Price, string Description, string? Digest);

/// <summary>The protocol that carries an HTTP payment.</summary>
internal enum PaymentWire
{
    /// <summary>MPP, using the <c>Authorization: Payment</c> header.</summary>
    Mpp,

    /// <summary>x402 version 2, using the <c>PAYMENT-SIGNATURE</c> header.</summary>
    X402,

    /// <summary>x402 version 1, using the <c>X-PAYMENT</c> header.</summary>
    X402Version1,
}

/// <summary>A verified credential that a payer signed for a route and its price.</summary>
/// <param name="Authorization">The signed authorization.</param>
/// <param name="Wire">The protocol that carried the credential.</param>
internal sealed record VerifiedCharge(ChargeAuthorization Authorization, PaymentWire Wire)
{
    /// <summary>
    /// The problem to report if the credential is too close to expiry and was not accepted earlier, or null if the credential is still fresh.
    /// </summary>
    public PaymentProblem? TooLate { get; init; }
}

/// <summary>The contents of a 402 response: the MPP <c>WWW-Authenticate</c> values, and the x402 requirements for a header or the body.</summary>
internal sealed record ChargeChallenge(IReadOnlyList<string> Mpp, X402PaymentRequired X402);

/// <summary>
/// Issues payment challenges and verifies credentials for MPP <c>evm/charge</c> and x402 <c>exact</c>. Challenges are authenticated by their ID, and
/// <see cref="ChargeState"/> detects reused authorizations. This type is stateless and thread-safe, and needs no network access.
/// </summary>
internal sealed class ChargeVerifier(
    PayOptions options,
    IReadOnlyList<ChainOptions> chains,
    ReadOnlyMemory<byte> payTo,
    ChallengeKey key,
    TimeProvider time,
    Func<int, byte[]> random
)
{
    private const int NonceSize = 16;
    private readonly Uri _url = options.PublicUrl ?? new Uri($"http://{options.Listen}");

    private readonly Dictionary<ulong, (ChainOptions Chain, TokenDomain Domain)> _chains = chains.ToDictionary(
        chain => chain.ChainId,
        chain => (chain, new TokenDomain(chain.Token.Name, chain.Token.Version, chain.ChainId, chain.Token.Address.Span))
    );

    /// <summary>The realm that is sent to clients in challenges.</summary>
    public string Realm => _url.Authority;

    /// <summary>Returns whether any configured chain has a token in the specified currency.</summary>
    public bool Takes(Currency currency) => ChainsFor(currency).Any();

    /// <summary>Creates a new, unique challenge for a route on each supported chain.</summary>
    public ChargeChallenge Ask(ChargeRoute route, string error)
    {
        var expires = MppReceipt.Rfc3339(time.GetUtcNow() + options.ChallengeLifetime);
        var opaque = CanonicalJson.ToBase64Url(new JsonObject { ["nonce"] = Base64Url.EncodeToString(random(NonceSize)), ["resource"] = route.Path });
        var units = route.Price.MicroUnits;
        return new ChargeChallenge(
            [
                .. ChainsFor(route.Price.Currency)
                    .Select(chain =>
                        key.Issue(
                                new MppChallenge("", Realm, EvmCharge.Method, EvmCharge.Intent, RequestOf(chain, units))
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
            new X402PaymentRequired(UrlOf(route), route.Description, error, [.. ChainsFor(route.Price.Currency).Select(chain => RequirementsOf(chain, units))])
        );
    }

    /// <summary>Verifies an MPP credential (<c>Authorization: Payment …</c>) for a route.</summary>
    public (VerifiedCharge? Charge, PaymentProblem? Problem) VerifyMpp(string header, ChargeRoute route)
    {
        if (MppCredential.Read(header) is not { } credential)
        {
            return Not(
                PaymentProblem.Malformed(
                    "Invalid credential: expected base64url-encoded {challenge, payload}. Echo the challenge's parameters unchanged, as strings."
                )
            );
        }

        var challenge = credential.Challenge;
        if (challenge.Method != EvmCharge.Method || challenge.Intent != EvmCharge.Intent)
        {
            return Not(PaymentProblem.Unsupported("This resource requires payment with evm/charge."));
        }

        if (!key.IsOwn(challenge))
        {
            return Not(PaymentProblem.InvalidChallenge("The challenge was not issued by this peer. Use the challenge in this response, unchanged."));
        }

        // A valid ID proves that the parameters below are unchanged since the challenge was issued.
        if (
            JsonObjectMembers.Of(CanonicalJson.FromBase64Url(challenge.Opaque ?? "") ?? [], "resource") != route.Path
            || challenge.Digest != route.Digest
            || challenge.Realm != Realm
        )
        {
            return Not(PaymentProblem.InvalidChallenge("The challenge was issued for a different request. Use the challenge in this response."));
        }

        var request = CanonicalJson.FromBase64Url(challenge.Request);
        if (
            request?["methodDetails"] is not JsonObject details
            || JsonObjectMembers.NumberOf(details, "chainId") is not { } chainId
            || !_chains.TryGetValue(chainId, out var on)
            || on.Chain.Token.Currency != route.Price.Currency.Code
            || challenge.Request != RequestOf(on.Chain, route.Price.MicroUnits)
        )
        {
            return Not(PaymentProblem.InvalidChallenge("The price or payment method has changed since the challenge was issued. Use the challenge in this response."));
        }

        if (EvmCharge.ReadPayload(credential.Payload) is not { } transfer)
        {
            return Not(
                PaymentProblem.Malformed(
                    "Invalid authorization payload: expected type, from, to, value, validAfter, validBefore, nonce and a 65-byte signature, with "
                        + "integers as decimal strings."
                )
            );
        }

        if (credential.Source is { } source && !source.Equals(EvmText.Source(chainId, transfer.Authorization.From.Span), StringComparison.OrdinalIgnoreCase))
        {
            return Not(PaymentProblem.NotVerified("The credential's source does not match the signing address."));
        }

        if (!EvmCharge.Answers(transfer.Authorization.Nonce.Span, challenge))
        {
            return Not(PaymentProblem.NotVerified("The nonce is not the keccak256 hash of the challenge's id and realm."));
        }

        var (charge, problem) = Verify(transfer, on, route, PaymentWire.Mpp);
        return
            charge is not null
            && !(
                DateTimeOffset.TryParse(challenge.Expires, CultureInfo.InvariantCulture, DateTimeStyles.RoundtripKind, out var expires)
                && time.GetUtcNow() <= expires + ChargeState.ClockSkew
            )
            ? (charge with { TooLate = PaymentProblem.Expired("The challenge has expired. Use the challenge in this response.") }, null)
            : (charge, problem);
    }

    /// <summary>Verifies an x402 payment (<c>PAYMENT-SIGNATURE</c>) for a route.</summary>
    public (VerifiedCharge? Charge, PaymentProblem? Problem) VerifyX402(string header, ChargeRoute route)
    {
        if (X402Payment.Read(header) is not { } payment)
        {
            return Not(
                PaymentProblem.Malformed(
                    "Invalid payment: expected base64-encoded {x402Version: 2, resource, accepted, payload}. "
                        + "The authorization must have integers as decimal strings and a 65-byte signature."
                )
            );
        }

        // A payment without a resource is bound to the first request that it is sent with.
        if (payment.Url is { } url && url != UrlOf(route))
        {
            return Not(PaymentProblem.InvalidChallenge("The payment is for a different resource. Pay for the resource in this response."));
        }

        return
            !_chains.TryGetValue(payment.Accepted.ChainId, out var on)
            || on.Chain.Token.Currency != route.Price.Currency.Code
            || !payment.Accepted.Equals(RequirementsOf(on.Chain, route.Price.MicroUnits))
            ? Not(PaymentProblem.InvalidChallenge("The 'accepted' requirements do not match any offered payment option. Choose an option from this response."))
            : Verify(payment.Transfer, on, route, PaymentWire.X402);
    }

    /// <summary>Verifies an x402 version 1 payment (<c>X-PAYMENT</c>) for a route.</summary>
    public (VerifiedCharge? Charge, PaymentProblem? Problem) VerifyX402Version1(string header, ChargeRoute route)
    {
        if (X402Version1.Read(header) is not var (network, transfer))
        {
            return Not(
                PaymentProblem.Malformed(
                    "Invalid payment: expected base64-encoded {x402Version: 1, scheme: \"exact\", network, payload}. "
                        + "The authorization must have integers as decimal strings and a 65-byte signature."
                )
            );
        }

        var on = _chains.Values.FirstOrDefault(c => X402Version1.NetworkOf(c.Chain.ChainId) == network && c.Chain.Token.Currency == route.Price.Currency.Code);
        return on.Chain is null
            ? Not(PaymentProblem.InvalidChallenge("The network is not one of the offered payment options. Choose an option from this response."))
            : Verify(transfer, on, route, PaymentWire.X402Version1);
    }

    /// <summary>
    /// Verifies that an authorization pays the exact price to this peer and is signed by its sender. Any expiry is accepted if it leaves enough time for
    /// settlement. An authorization that becomes valid shortly is accepted and settled later.
    /// </summary>
    private (VerifiedCharge? Charge, PaymentProblem? Problem) Verify(
        SignedTransfer transfer,
        (ChainOptions Chain, TokenDomain Domain) on,
        ChargeRoute route,
        PaymentWire wire
    )
    {
        var (authorization, chain, now) = (transfer.Authorization, on.Chain, time.GetUtcNow());
        var (latest, least) = (
            (ulong)(now + ChargeState.MaxAhead).ToUnixTimeSeconds(),
            Math.Max((ulong)now.ToUnixTimeSeconds(), authorization.ValidAfter) + (ulong)options.MinValidity.TotalSeconds
        );
        return authorization switch
        {
            _ when !authorization.To.Span.SequenceEqual(payTo.Span) => Not(
                PaymentProblem.NotVerified("The authorization's recipient does not match the requested address.")
            ),
            _ when authorization.Value != route.Price.MicroUnits => Not(
                PaymentProblem.Insufficient(
                    $"The authorization is for {authorization.Value} token units, but the price is exactly {route.Price.MicroUnits}."
                )
            ),
            _ when authorization.ValidAfter > latest => Not(
                PaymentProblem.NotVerified($"The authorization becomes valid more than {ChargeState.MaxAhead.TotalMinutes:0} minutes from now. Check the client's clock.")
            ),
            _ when !authorization.IsSigned(on.Domain, transfer.Signature.Span) => Not(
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
                    ),
                    wire
                )
                {
                    TooLate =
                        authorization.ValidBefore >= least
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

    private IEnumerable<ChainOptions> ChainsFor(Currency currency) => chains.Where(chain => chain.Token.Currency == currency.Code);

    private string UrlOf(ChargeRoute route) => new Uri(_url, route.Path).AbsoluteUri;

    private string RequestOf(ChainOptions chain, ulong units) =>
        CanonicalJson.ToBase64Url(EvmCharge.Request(chain.ChainId, chain.Token.Address.Span, payTo.Span, units));

    private X402Requirements RequirementsOf(ChainOptions chain, ulong units) =>
        new(chain.ChainId, units, chain.Token.Address, payTo, (ulong)options.ChallengeLifetime.TotalSeconds, chain.Token.Name, chain.Token.Version);

    private static (VerifiedCharge?, PaymentProblem?) Not(PaymentProblem problem) => (null, problem);
}
