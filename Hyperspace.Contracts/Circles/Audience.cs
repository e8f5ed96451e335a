namespace Hyperspace.Contracts.Circles;

/// <summary>The peers that may receive a record: this peer only, the members of one circle, or every peer.</summary>
/// <param name="Value">The wire form: an empty string for the public, <c>private</c>, or a circle ID (64 hex digits).</param>
public sealed record Audience(string Value)
{
    private const int CircleIdLength = 64;

    /// <summary>Every peer, including strangers.</summary>
    public static Audience Public { get; } = new("");

    /// <summary>This peer only.</summary>
    public static Audience Private { get; } = new("private");

    /// <summary>Whether every peer may receive the record.</summary>
    public bool IsPublic => Value.Length == 0;

    /// <summary>Whether the record must stay on this peer.</summary>
    public bool IsPrivate => Value == Private.Value;

    /// <summary>The ID of the circle, or null if the audience is public or private.</summary>
    public string? CircleId => IsPublic || IsPrivate ? null : Value;

    /// <summary>Returns the audience that consists of a circle's members.</summary>
    public static Audience ForCircle(string circleId) => new(circleId);

    /// <summary>Parses the wire form. Returns null if the value is invalid.</summary>
    public static Audience? FromWire(string value) =>
        value.Length == 0 ? Public
        : value == Private.Value ? Private
        : value.Length == CircleIdLength && value.All(char.IsAsciiHexDigitLower) ? new Audience(value)
        : null;
}
