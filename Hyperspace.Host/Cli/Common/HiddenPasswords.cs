using System.Text.RegularExpressions;

namespace Hyperspace.Host.Cli.Common;

/// <summary>Takes the passwords of addresses, as <c>postgres://user:password@host/name</c>, and secret keys of Stripe out of what is printed.</summary>
internal static partial class HiddenPasswords
{
    /// <summary>The text without them.</summary>
    public static string In(string text) => Password().Replace(text, "***");

    // In a database's address up to the last @, since a password that was not escaped may have one, or a slash.
    [GeneratedRegex(@"(?<=postgres(ql)?://[^/@:\s]*:)\S+(?=@)|(?<=://[^/@:\s]*:)[^/@\s]+(?=@)|(?<=\b[rs]k_)\w+")]
    private static partial Regex Password();
}
