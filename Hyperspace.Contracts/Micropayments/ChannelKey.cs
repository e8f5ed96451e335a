using Hyperspace.Contracts.Money;

namespace Hyperspace.Contracts.Micropayments;

/// <summary>
/// The key by which a payer identifies a channel locally. The key consists of the payee and the currency, because a payer has one open channel for each such
/// pair. Other peers use the channel ID instead. Unlike the key, the ID changes when the channel is closed and reopened.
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

    /// <summary>The channel's currency. Defaults to USDC if the key in a journal has no currency.</summary>
    public Currency Currency =>
        SeparatorIndex < _text.Length && Currency.TryParse(_text[(SeparatorIndex + 1)..], out var currency) ? currency.Value : Currency.Usdc;

    private int SeparatorIndex => _text.LastIndexOf(':') is >= 0 and var colon ? colon : _text.Length;

    /// <summary>Creates a key from the string form used in journals.</summary>
    public static ChannelKey Parse(string text) => new(text);

    /// <summary>Returns the string form, <c>{payeePeerId}:{currency}</c>.</summary>
    public override string ToString() => _text;
}
