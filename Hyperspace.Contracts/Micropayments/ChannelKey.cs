using Hyperspace.Contracts.Money;

namespace Hyperspace.Contracts.Micropayments;

/// <summary>
/// The key by which a payer identifies a channel locally. The key consists of the payee and the currency, because a payer has at most one open channel per
/// payee and currency. The key stays the same when a channel is closed and a new one is opened. Other peers use the channel ID instead, which differs for each
/// new channel.
/// </summary>
public readonly record struct ChannelKey
{
    private readonly string _text;

    /// <summary>Creates the key of the channel that pays the given peer in the given currency.</summary>
    public ChannelKey(string payeePeerId, Currency currency)
        : this($"{payeePeerId}:{currency}") { }

    private ChannelKey(string text) => _text = text;

    /// <summary>The payee's peer ID.</summary>
    public string PayeePeerId => _text[..SeparatorIndex];

    /// <summary>The channel's currency. If the key was read from a journal and includes no currency, the value is USDC.</summary>
    public Currency Currency =>
        SeparatorIndex < _text.Length && Currency.TryParse(_text[(SeparatorIndex + 1)..], out var currency) ? currency.Value : Currency.Usdc;

    private int SeparatorIndex => _text.LastIndexOf(':') is >= 0 and var colon ? colon : _text.Length;

    /// <summary>Creates a key from the string form used in journals.</summary>
    public static ChannelKey Parse(string text) => new(text);

    /// <summary>Returns the string form, <c>{payeePeerId}:{currency}</c>.</summary>
    public override string ToString() => _text;
}
