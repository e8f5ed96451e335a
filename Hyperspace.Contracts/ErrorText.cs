using System.Buffers;

namespace Hyperspace.Contracts;

/// <summary>
/// Formats and parses <c>CODE: message</c>, the form of a failure in journals, on the wire and in API results. Use it only at those boundaries, and pass a
/// <see cref="Refusal"/> everywhere else.
/// </summary>
public static class ErrorText
{
    private const string Separator = ": ";
    private static readonly SearchValues<char> CodeCharacters = SearchValues.Create("ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_");

    /// <summary>Formats a failure as <c>CODE: message</c>, or as the message alone if the code is empty.</summary>
    public static string Format(string code, string message) => code.Length == 0 ? message : code + Separator + message;

    /// <summary>Formats a refusal as <c>CODE: message</c>, or as the message alone if its code is empty.</summary>
    public static string ToErrorText(this Refusal refusal) => Format(refusal.Code, refusal.Message);

    /// <summary>Parses error text. Another peer may send text without a code, which gets an empty code. Formatting the result returns the same text.</summary>
    public static Refusal Parse(string text) =>
        GetCode(text) is { Length: > 0 } code && text.Length > code.Length
            ? new Refusal(code, text[(code.Length + Separator.Length)..])
            : new Refusal("", text);

    /// <summary>Returns whether error text starts with a code. Errors that agents report may omit the separator.</summary>
    public static bool HasCode(string? text, string code) => text?.StartsWith(code, StringComparison.Ordinal) == true;

    /// <summary>Returns the code of error text, or an empty string if there is no code. Also accepts a code without a message.</summary>
    public static string GetCode(string text) =>
        text.AsSpan().IndexOfAnyExcept(CodeCharacters) switch
        {
            < 0 => text,
            var end when text.AsSpan(end).StartsWith(Separator, StringComparison.Ordinal) => text[..end],
            _ => "",
        };
}
