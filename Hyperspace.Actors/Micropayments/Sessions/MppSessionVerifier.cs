using System.Buffers.Text;
using System.Globalization;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Sessions;

/// <summary>The operation that an MPP session client requests in the <c>action</c> field of its payload.</summary>
internal enum SessionAction
{
    /// <summary>The client starts using a payment channel that it has already opened in the escrow. The payload includes the first voucher.</summary>
    Open,

    /// <summary>Reports that the client increased the deposit in the escrow.</summary>
    TopUp,

    /// <summary>Submits a voucher for this request or for a paused stream.</summary>
    Voucher,

    /// <summary>Closes the channel. The payee receives the voucher's amount, and the rest of the deposit is refunded to the payer.</summary>
    Close,
}

/// <summary>
/// One of two variants of the MPP session protocol. The first follows the draft specification for EVM sessions and uses the standard escrow contract. The
/// second follows the mppx library's <c>sessionLegacy</c> method and uses the legacy escrow contract.
/// </summary>
/// <param name="Method">The MPP payment method.</param>
/// <param name="Domain">The EIP-712 domain of the vouchers.</param>
internal sealed record SessionProfile(string Method, ChannelDomain Domain)
{
    /// <summary>The MPP intent name for sessions.</summary>
    public const string Intent = "session";

    /// <summary>All supported session profiles.</summary>
    public static IReadOnlyList<SessionProfile> All { get; } = [new(EvmCharge.Method, ChannelDomain.Native), new("tempo", ChannelDomain.Legacy)];

    /// <summary>Returns the address of the escrow contract that this protocol variant uses on a chain, or null if the chain has no such contract.</summary>
    public ReadOnlyMemory<byte>? GetEscrow(ChainOptions chain) => Domain == ChannelDomain.Native ? chain.Escrow : chain.LegacyEscrow;
}

/// <summary>A streaming resource that is paid for through an MPP session.</summary>
/// <param name="Path">The path and query, relative to the public address. Challenges are bound to this value.</param>
/// <param name="UnitPrice">The price of the first token.</param>
/// <param name="SuggestedDeposit">The recommended deposit for a channel.</param>
/// <param name="Description">A human-readable description of the resource.</param>
/// <param name="ChannelId">The channel that the client claims to have, or null if the client did not specify one.</param>
internal sealed record SessionRoute(string Path, Amount UnitPrice, Amount SuggestedDeposit, string Description, ChannelId? ChannelId)
{
    /// <summary>
    /// Whether the route is priced per request instead of per token. If true, <see cref="UnitPrice"/> is the voucher increase that the request requires,
    /// and can differ between challenges.
    /// </summary>
    public bool IsPricedPerRequest { get; init; }

    /// <summary>The hash of the request that challenges are bound to, or null to accept any challenge for the same path.</summary>
    public string? Fingerprint { get; init; }
}

/// <summary>
/// A client's response to an MPP session challenge that this peer issued. The voucher in it has not been verified yet. The payment channel verifies it later.
/// </summary>
/// <param name="ChallengeId">The ID of the challenge.</param>
/// <param name="Profile">The session protocol variant.</param>
/// <param name="ChainId">The EIP-155 chain ID.</param>
/// <param name="Action">The requested operation.</param>
/// <param name="ChannelId">The channel ID: <c>0x</c> followed by 64 lowercase hex digits.</param>
/// <param name="Voucher">The voucher, or null for a top-up.</param>
internal sealed record SessionCredential(
    string ChallengeId,
    SessionProfile Profile,
    ulong ChainId,
    SessionAction Action,
    ChannelId ChannelId,
    Voucher? Voucher
);

/// <summary>
/// Issues MPP session challenges and validates the credentials that clients return. Challenges do not expire, because a client reuses one challenge for its
/// entire session. Reuse is safe because the payment channel validates each voucher separately. This type is stateless and thread-safe.
/// </summary>
internal sealed class MppSessionVerifier(
    PayOptions options,
    IReadOnlyList<ChainOptions> chains,
    ReadOnlyMemory<byte> payTo,
    ChallengeKey key,
    Func<int, byte[]> random
)
{
    private const int NonceSize = 16;
    private readonly string _realm = (options.PublicUrl ?? new Uri($"http://{options.Listen}")).Authority;

    /// <summary>Returns whether any configured chain has both a token in the specified currency and an escrow.</summary>
    public bool Accepts(Currency currency) => GetOffers(currency).Any();

    /// <summary>Creates a new challenge for each combination of supported chain and MPP session variant.</summary>
    /// <param name="route">The resource.</param>
    /// <param name="chainIds">The chains on which this peer can claim vouchers, or null for all chains.</param>
    public IReadOnlyList<string> CreateChallenges(SessionRoute route, IReadOnlyCollection<ulong>? chainIds = null)
    {
        var bound = new JsonObject { ["nonce"] = Base64Url.EncodeToString(random(NonceSize)), ["resource"] = route.Path };
        if (route.Fingerprint is not null)
        {
            bound["request"] = route.Fingerprint;
        }

        var opaque = CanonicalJson.ToBase64Url(bound);
        var offers = GetOffers(route.UnitPrice.Currency).Where(offer => chainIds?.Contains(offer.Chain.ChainId) != false);
        return [.. offers.Select(offer => CreateHeader(offer.Chain, offer.Profile, offer.Escrow))];

        string CreateHeader(ChainOptions chain, SessionProfile profile, ReadOnlyMemory<byte> escrow)
        {
            var request = EncodeRequest(chain, profile, escrow, route);
            var unsigned = new MppChallenge("", _realm, profile.Method, SessionProfile.Intent, request) { Description = route.Description, Opaque = opaque };
            return key.Issue(unsigned).ToHeader();
        }
    }

    /// <summary>Parses and validates a credential (<c>Authorization: Payment …</c>) for a route.</summary>
    public (SessionCredential? Credential, PaymentProblem? Problem) ReadCredential(string header, SessionRoute route)
    {
        if (MppCredential.Read(header) is not { } credential)
        {
            return (
                null,
                PaymentProblem.Malformed(
                    "Invalid credential: expected base64url-encoded {challenge, payload}. Echo the challenge's parameters unchanged, as strings."
                )
            );
        }

        var challenge = credential.Challenge;
        if (challenge.Intent != SessionProfile.Intent || SessionProfile.All.FirstOrDefault(p => p.Method == challenge.Method) is not { } profile)
        {
            return (null, PaymentProblem.Unsupported("This resource requires a payment session. Use evm/session or tempo/session."));
        }

        if (!WasIssuedFor(challenge, route))
        {
            return (
                null,
                PaymentProblem.InvalidChallenge("The challenge was not issued by this peer for this resource. Use the challenge in this response, unchanged.")
            );
        }

        if (FindOfferedChainId(challenge, profile, route) is not { } chainId)
        {
            return (
                null,
                PaymentProblem.InvalidChallenge("The price or escrow has changed since the challenge was issued. Use the challenge in this response.")
            );
        }

        return ReadPayload(credential, profile, chainId);
    }

    // Returns the challenge's chain if this peer still offers the challenge's escrow and price, or null.
    private ulong? FindOfferedChainId(MppChallenge challenge, SessionProfile profile, SessionRoute route)
    {
        var request = CanonicalJson.FromBase64Url(challenge.Request);
        if (request?["methodDetails"] is not JsonObject details || JsonObjectMembers.GetUInt64(details, "chainId") is not { } chainId)
        {
            return null;
        }
        var chain = chains.FirstOrDefault(candidate => candidate.ChainId == chainId);
        if (chain is null || profile.GetEscrow(chain) is not { } escrow || JsonObjectMembers.GetString(details, "escrowContract") != Hex.Encode(escrow.Span))
        {
            return null;
        }
        var price = route.UnitPrice.MicroUnits.ToString(CultureInfo.InvariantCulture);
        var hasCurrentPrice = route.IsPricedPerRequest || JsonObjectMembers.GetString(request, "amount") == price;
        return hasCurrentPrice ? chainId : null;
    }

    // A valid ID proves that the challenge's other parameters are unchanged since it was issued.
    private bool WasIssuedFor(MppChallenge challenge, SessionRoute route) =>
        key.Verify(challenge)
        && challenge.Realm == _realm
        && CanonicalJson.FromBase64Url(challenge.Opaque ?? "") is { } bound
        && JsonObjectMembers.GetString(bound, "resource") == route.Path
        && (route.Fingerprint is null || JsonObjectMembers.GetString(bound, "request") == route.Fingerprint);

    private static (SessionCredential? Credential, PaymentProblem? Problem) ReadPayload(MppCredential credential, SessionProfile profile, ulong chainId)
    {
        var payload = credential.Payload;
        if (
            ParseAction(JsonObjectMembers.GetString(payload, "action")) is not { } action
            || !EvmText.TryParseBytes(JsonObjectMembers.GetString(payload, "channelId"), ChannelIds.Size, out var channelId)
        )
        {
            return (null, PaymentProblem.Malformed("The payload must have an action (open, topUp, voucher or close) and a 32-byte channelId."));
        }

        Voucher? voucher = null;
        if (action != SessionAction.TopUp)
        {
            if (
                !EvmText.TryParseUnits(JsonObjectMembers.GetString(payload, "cumulativeAmount"), out var units)
                || units > Amount.MaxMicroUnits
                || !EvmText.TryParseBytes(JsonObjectMembers.GetString(payload, "signature"), Secp256k1.SignatureSize, out var signature)
            )
            {
                return (null, PaymentProblem.Malformed("The payload must have a cumulativeAmount in decimal digits and a 65-byte signature."));
            }

            voucher = new Voucher
            {
                ChannelId = ByteString.CopyFrom(channelId),
                CumulativeMicro = (ulong)units,
                Signature = ByteString.CopyFrom(signature),
            };
        }

        return (new SessionCredential(credential.Challenge.Id, profile, chainId, action, ChannelIds.ToId(channelId), voucher), null);
    }

    private static SessionAction? ParseAction(string? text) =>
        text switch
        {
            "open" => SessionAction.Open,
            "topUp" => SessionAction.TopUp,
            "voucher" => SessionAction.Voucher,
            "close" => SessionAction.Close,
            _ => null,
        };

    private IEnumerable<(ChainOptions Chain, SessionProfile Profile, ReadOnlyMemory<byte> Escrow)> GetOffers(Currency currency) =>
        from chain in chains
        where chain.Token.Currency == currency.Code
        from profile in SessionProfile.All
        let escrow = profile.GetEscrow(chain)
        where escrow is not null
        select (chain, profile, escrow.Value);

    private string EncodeRequest(ChainOptions chain, SessionProfile profile, ReadOnlyMemory<byte> escrow, SessionRoute route)
    {
        var details = new JsonObject { ["chainId"] = chain.ChainId, ["escrowContract"] = Hex.Encode(escrow.Span) };
        if (route.ChannelId is { } channelId)
        {
            details["channelId"] = channelId.Value;
        }

        if (profile.Domain == ChannelDomain.Legacy)
        {
            details["sessionProtocol"] = "v1";
        }

        return CanonicalJson.ToBase64Url(
            new JsonObject
            {
                ["amount"] = route.UnitPrice.MicroUnits.ToString(CultureInfo.InvariantCulture),
                ["currency"] = Hex.Encode(chain.Token.Address.Span),
                ["methodDetails"] = details,
                ["recipient"] = Hex.Encode(payTo.Span),
                ["suggestedDeposit"] = route.SuggestedDeposit.MicroUnits.ToString(CultureInfo.InvariantCulture),
                ["unitType"] = route.IsPricedPerRequest ? "request" : "token",
            }
        );
    }
}
