namespace Hyperspace.Contracts.State;

/// <summary>The ID of a session, such as <c>ses_…</c>. The ID is meaningful only on the peer that created the session.</summary>
/// <param name="Value">The string form used in the API and in journals.</param>
public readonly record struct SessionId(string Value)
{
    /// <summary>Returns whether the ID names a task's account in a session. Its form is then <c>ses_TASK.SESSION</c>.</summary>
    public bool IsAccount() => FindDot() > 0;

    /// <summary>Returns the session that holds the account, or else this ID.</summary>
    public SessionId GetRoot() => IsAccount() ? new(Value[(FindDot() + 1)..]) : this;

    /// <summary>Returns an account's ID without its session, or else this ID.</summary>
    public SessionId GetLeaf() => IsAccount() ? new(Value[..FindDot()]) : this;

    /// <summary>Returns whether this is a session or one of its accounts.</summary>
    public bool IsPartOf(SessionId session) => this == session || GetRoot() == session;

    private int FindDot() => Value?.StartsWith("ses_", StringComparison.Ordinal) == true ? Value.IndexOf('.', StringComparison.Ordinal) : -1;

    /// <summary>Converts a string to a session ID. Returns null if the string is null.</summary>
    public static SessionId? FromNullable(string? text) => text is null ? null : new SessionId(text);

    /// <inheritdoc/>
    public override string ToString() => Value;
}
