using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Serialization;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Micropayments.Ledger;

/// <summary>
/// The state that the ledger keeps for one channel, payment or transaction. The ledger needs this state to interpret later journal events about the same item.
/// The state is immutable and is stored as JSON in the ledger file. The JSON must stay readable, because checkpoints contain it.
/// Property names are the JSON keys, so do not rename them. <c>Micro</c> in a name means micro-units: millionths of the currency unit.
/// </summary>
[JsonDerivedType(typeof(PayeeBook), "payee")]
[JsonDerivedType(typeof(PayerBook), "payer")]
[JsonDerivedType(typeof(IntentBook), "intent")]
[JsonDerivedType(typeof(ChargeBook), "charge")]
[JsonDerivedType(typeof(FetchBook), "fetch")]
internal abstract record Book
{
    private static readonly JsonSerializerOptions Json = new()
    {
        Converters =
        {
            new TextConverter<ChannelId>(id => id.Value, text => new ChannelId(text)),
            new TextConverter<PayerId>(id => id.Value, text => new PayerId(text)),
            new TextConverter<SessionId>(id => id.Value, text => new SessionId(text)),
            new TextConverter<Currency>(currency => currency.Code, Currency.Parse),
        },
    };

    /// <summary>Deserializes a book from JSON.</summary>
    public static Book? Parse(string json) => JsonSerializer.Deserialize<Book>(json, Json);

    /// <summary>Serializes this ledger state to JSON, with IDs and currencies as strings.</summary>
    public string ToJson() => JsonSerializer.Serialize(this, Json);

    private sealed class TextConverter<T>(Func<T, string> format, Func<string, T> parse) : JsonConverter<T>
    {
        public override T Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) => parse(reader.GetString()!);

        public override void Write(Utf8JsonWriter writer, T value, JsonSerializerOptions options) => writer.WriteStringValue(format(value));
    }
}

/// <summary>The ledger's state for an incoming channel. Amounts are in micro-units.</summary>
/// <param name="ChannelId">The channel ID.</param>
/// <param name="Payer">The payer's ID.</param>
/// <param name="Currency">The channel's currency.</param>
/// <param name="ChainId">The EIP-155 chain ID from the channel's terms.</param>
/// <param name="Token">The 20-byte token address from the channel's terms, in hex.</param>
internal sealed record PayeeBook(ChannelId ChannelId, PayerId Payer, Currency Currency, ulong ChainId, string Token) : Book
{
    public ulong AcceptedMicro { get; init; }

    public ulong SpentMicro { get; init; }

    public long Vouchers { get; init; }

    /// <summary>
    /// The amount that the escrow has paid out. For a channel that runs on credit instead of an escrow, this is the amount that was settled when the channel
    /// closed.
    /// </summary>
    public ulong SettledMicro { get; init; }

    /// <summary>Whether an escrow holds the deposit. If false, the channel runs on credit. The payer's equivalent is <see cref="PayerBook.Funded"/>.</summary>
    public bool OnChain { get; init; }

    /// <summary>The part of the payer's spending that was written off because the escrow no longer holds it.</summary>
    public ulong LostMicro { get; init; }

    /// <summary>The channel's share of the payer's <c>claimable:</c> account.</summary>
    public ulong ClaimableMicro { get; init; }

    /// <summary>The 20-byte address that the escrow pays, in hex, or null if it pays this peer's wallet.</summary>
    public string? Receiver { get; init; }
}

/// <summary>The ledger's record of a voucher that this peer has issued and that the payee has not yet accepted or rejected.</summary>
internal sealed record VoucherInFlight(string RequestId, ulong PriceMicro, SessionId? SessionId, string? Memo)
{
    /// <summary>Whether the memo is free text, as for a manual or recovered payment. Otherwise it names the tool.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool HasNoTool { get; init; }
}

/// <summary>The ledger's state for an outgoing channel. Amounts are in micro-units.</summary>
/// <param name="ChannelId">The channel ID.</param>
/// <param name="Payee">The payee's peer ID.</param>
/// <param name="Currency">The channel's currency.</param>
/// <param name="ChainId">The EIP-155 chain ID from the channel's terms.</param>
/// <param name="Token">The 20-byte token address from the channel's terms, in hex.</param>
/// <param name="Escrow">The 20-byte escrow address from the channel's terms, in hex.</param>
/// <param name="Funded">Whether the channel uses an escrow instead of credit. The payee's equivalent is <see cref="PayeeBook.OnChain"/>.</param>
internal sealed record PayerBook(ChannelId ChannelId, string Payee, Currency Currency, ulong ChainId, string Token, string Escrow, bool Funded) : Book
{
    /// <summary>Whether the channel is confirmed and has not closed. A channel that is only proposed is neither open nor closed.</summary>
    public bool IsOpen { get; init; }

    /// <summary>Whether the channel's final settlement has been posted.</summary>
    public bool IsClosed { get; init; }

    public ulong DepositMicro { get; init; }

    public ulong SignedMicro { get; init; }

    /// <summary>The amount that is confirmed as owed to the payee.</summary>
    public ulong AcceptedMicro { get; init; }

    /// <summary>The total cost of the paid requests.</summary>
    public ulong SpentMicro { get; init; }

    public ulong SettledMicro { get; init; }

    public long Vouchers { get; init; }

    /// <summary>The in-flight vouchers, which the payee has not yet accepted or rejected, in the order in which they were issued.</summary>
    public ImmutableList<VoucherInFlight> Flying { get; init; } = [];

    /// <summary>The previous channel to the same payee, or null. It is dropped when this channel opens, and restored if this proposal is withdrawn.</summary>
    public PayerBook? Before { get; init; }
}

/// <summary>The ledger's state for a transaction that this peer submitted and that is not final yet.</summary>
/// <param name="ChainId">The EIP-155 chain ID.</param>
internal sealed record IntentBook(ulong ChainId) : Book;

/// <summary>The ledger's state for an accepted payment authorization that is not yet settled on chain.</summary>
/// <param name="Payer">The payer's ID, in the form <c>eip155:{chainId}:{0x…}</c>.</param>
/// <param name="ChainId">The EIP-155 chain ID.</param>
/// <param name="Token">The 20-byte token address, in hex.</param>
/// <param name="Currency">The currency of the payment.</param>
/// <param name="Micro">The amount, in micro-units.</param>
/// <param name="Tool">The tool that was paid for, or null if unknown.</param>
internal sealed record ChargeBook(PayerId Payer, ulong ChainId, string Token, Currency Currency, ulong Micro, string? Tool = null) : Book
{
    /// <summary>The payout address (<c>0x…</c>), or null if the payment goes to this peer's wallet.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? Receiver { get; init; }
}

/// <summary>
/// The ledger's state for a payment authorization that this peer signed for an HTTP server. The state is kept until the payment's final outcome is known.
/// </summary>
/// <param name="Payee">The payee's ID, in the form <c>eip155:{chainId}:{0x…}</c>.</param>
/// <param name="ChainId">The EIP-155 chain ID.</param>
/// <param name="Token">The 20-byte token address, in hex.</param>
/// <param name="Currency">The currency of the payment.</param>
/// <param name="Micro">The amount, in micro-units.</param>
/// <param name="SessionId">The session that pays, or an empty ID if there is none.</param>
/// <param name="Resource">The resource that is paid for.</param>
internal sealed record FetchBook(string Payee, ulong ChainId, string Token, Currency Currency, ulong Micro, SessionId SessionId, string Resource) : Book;
