namespace Hyperspace.Contracts.Circles;

/// <summary>The peers that may receive a record: this peer only, the members of one circle, or every peer.</summary>
/// <param name="Value">The wire form: an empty string for the public, a circle ID (64 hex digits), <c>private</c>, or <c>private:OWNER</c>.</param>
public sealed record Audience(string Value)
{
    private const int CircleIdLength = 64;
    private const string OwnerPrefix = "private:";

    /// <summary>Every peer, including strangers.</summary>
    public static Audience Public { get; } = new("");

    /// <summary>This peer only.</summary>
    public static Audience Private { get; } = new("private");

    /// <summary>Whether every peer may receive the record.</summary>
    public bool IsPublic => Value.Length == 0;

    /// <summary>Whether the record must stay on this peer.</summary>
    public bool IsPrivate => Value.StartsWith(Private.Value, StringComparison.Ordinal);

    /// <summary>The ID of the circle or private project in whose scope the record was written, or an empty string if there is none.</summary>
    public string Owner => Value.StartsWith(OwnerPrefix, StringComparison.Ordinal) ? Value[OwnerPrefix.Length..] : CircleId ?? "";

    /// <summary>The ID of the circle, or null if the audience is public or private.</summary>
    public string? CircleId => IsPublic || IsPrivate ? null : Value;

    /// <summary>Returns the audience that consists of a circle's members.</summary>
    public static Audience ForCircle(string circleId) => new(circleId);

    /// <summary>Returns the audience of a record that stays on this peer, within the scope of an <see cref="Owner"/>.</summary>
    public static Audience PrivateTo(string owner) => owner.Length == 0 ? Private : new(OwnerPrefix + owner);

    /// <summary>Parses the wire form. Returns null if the value is invalid.</summary>
    public static Audience? FromWire(string value)
    {
        if (value.Length == 0)
        {
            return Public;
        }

        if (value == Private.Value)
        {
            return Private;
        }

        if (value.StartsWith(OwnerPrefix, StringComparison.Ordinal) && value.Length <= OwnerPrefix.Length + CircleIdLength)
        {
            return new Audience(value);
        }

        if (value.Length == CircleIdLength && value.All(char.IsAsciiHexDigitLower))
        {
            return new Audience(value);
        }

        return null;
    }
}
