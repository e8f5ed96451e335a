namespace Hyperspace.Contracts.State;

/// <summary>The ID of a session, such as <c>ses_…</c>. The ID is meaningful only on the peer that created the session.</summary>
/// <param name="Value">The string form used in the API and in journals.</param>
public readonly record struct SessionId(string Value)
{
    /// <summary>Converts a string to a session ID. Returns null if the string is null.</summary>
    public static SessionId? FromNullable(string? text) => text is null ? null : new SessionId(text);

    /// <inheritdoc/>
    public override string ToString() => Value;
}
