using System.Text.RegularExpressions;

namespace Hyperspace.Tests.Interop.Payments;

/// <summary>Extracts code samples verbatim from docs/guides/payments.md.</summary>
internal static partial class PaymentsPage
{
    /// <summary>Returns the client code samples in page order, each with the client name from its first-line comment.</summary>
    public static IReadOnlyList<(string Client, string Code)> ClientCode() =>
        [.. Code().Matches(File.ReadAllText(Repository.PathOf("docs/guides/payments.md"))).Select(match => (match.Groups[1].Value, match.Value[6..^3]))];

    [GeneratedRegex("^```js\n// ([^\n]*)\n.*?^```", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex Code();
}
