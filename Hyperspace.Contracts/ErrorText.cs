using System.Buffers;
using System.Text.RegularExpressions;

namespace Hyperspace.Contracts;

/// <summary>
/// Formats and parses error strings of the form <c>CODE: message</c>. Errors use this form in journals, network messages and API results. All other code should
/// pass errors as a <see cref="Refusal"/> instead of a string.
/// </summary>
public static class ErrorText
{
    private const string Separator = ": ";
    private static readonly SearchValues<char> CodeCharacters = SearchValues.Create("ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_");

    private static readonly HashSet<string> KnownCodes = [.. typeof(ErrorCodes).GetFields().Select(code => code.GetValue(null)).OfType<string>()];

    /// <summary>
    /// Returns the code of an error string if it is one of the <see cref="ErrorCodes"/>, or an empty string otherwise. An unknown code is treated as free
    /// text.
    /// </summary>
    public static string GetKnownCode(string text)
    {
        var code = GetCode(text);
        return KnownCodes.Contains(code) ? code : "";
    }

    /// <summary>
    /// Removes the advice that names a parameter of the JSON-RPC API, for the callers of other interfaces. Such advice is a sentence of the form "To ..., ...".
    /// </summary>
    public static string WithoutApiAdvice(string text) =>
        Regex.Replace(text, @" with the same idempotencyKey| To [a-z ]{1,30},[a-z ]{1,40}(timeoutMs|maxPrice|maxCost)[a-z ,]{0,80}\.", "");

    /// <summary>Removes the sentence about a refund that a peer appends to a tool's error, and the code before an error in JSON.</summary>
    public static string ToToolsWords(string text) =>
        Regex.Replace(text, @"^TOOL_FAILED: (?=[{\[])| (The amount of )?[\d.]{1,40} USDC was refunded\.| The payment was not refunded: .*", "");

    /// <summary>Formats a failure as <c>CODE: message</c>, or as the message alone if the code is empty.</summary>
    public static string Format(string code, string message) => code.Length == 0 ? message : code + Separator + message;

    /// <summary>Returns an error with only its code, for a log that must not hold an end user's text. Returns null for null.</summary>
    public static string? Conceal(string? text) => text is null ? null : Format(GetKnownCode(text), "The message is stored only with the agent's run.");

    /// <summary>Formats a refusal as <c>CODE: message</c>, or as the message alone if its code is empty.</summary>
    public static string ToErrorText(this Refusal refusal) => Format(refusal.Code, refusal.Message);

    /// <summary>
    /// Parses a <c>CODE: message</c> string into a refusal. Errors from other peers may have no code, in which case the refusal's code is empty. Formatting the
    /// refusal reproduces the original string.
    /// </summary>
    public static Refusal Parse(string text) =>
        GetCode(text) is { Length: > 0 } code && text.Length > code.Length
            ? new Refusal(code, text[(code.Length + Separator.Length)..])
            : new Refusal("", text);

    /// <summary>Returns whether an error string starts with the given code. The colon after the code is not required, because agents may omit it.</summary>
    public static bool HasCode(string? text, string code) => text is not null && text.StartsWith(code, StringComparison.Ordinal);

    /// <summary>
    /// Returns the code at the start of an error string, or an empty string if there is no code. The error string may be a code without a message.
    /// </summary>
    public static string GetCode(string text) =>
        text.AsSpan().IndexOfAnyExcept(CodeCharacters) switch
        {
            < 0 => text,
            var end when text.AsSpan(end).StartsWith(Separator, StringComparison.Ordinal) => text[..end],
            _ => "",
        };
}
