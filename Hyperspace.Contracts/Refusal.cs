namespace Hyperspace.Contracts;

/// <summary>The reply to a command that was not executed. Expected failures are returned as this value, never thrown.</summary>
/// <param name="Code">A stable code from <see cref="ErrorCodes"/>.</param>
/// <param name="Message">A message that describes the failure and how to resolve it.</param>
public sealed record Refusal(string Code, string Message)
{
    /// <summary>The message, escaped with <see cref="TerminalText"/>, because it can quote another peer and programs print it.</summary>
    public string Message
    {
        get;
        init => field = TerminalText.Escape(value);
    } = TerminalText.Escape(Message);

    /// <summary>
    /// Machine-readable details as a JSON object. In a JSON-RPC error, these properties are added to the error's <c>data</c> object, next to <c>code</c>.
    /// </summary>
    public string? Data { get; init; }

    /// <summary>Whether a tool call failed before it was sent, so that the provider neither ran the tool nor was paid.</summary>
    public bool IsUnsent { get; init; }

    /// <summary>Whether a tool's provider chose the code, which therefore proves nothing about the caller.</summary>
    public bool IsFromProvider { get; init; }
}
