using System.Text.RegularExpressions;

namespace Hyperspace.Host.Cli.Common;

/// <summary>Redacts tickets, secret keys and the passwords in URLs, such as <c>postgres://user:password@host/name</c>, from printed text.</summary>
internal static partial class PasswordRedactor
{
    /// <summary>Returns the text with each password and secret key replaced by asterisks.</summary>
    public static string Redact(string text) => SecretPattern().Replace(text, "***");

    // In a database URL, match up to the last @, because an unescaped password may contain @ or a slash.
    [GeneratedRegex(@"(?<=postgres(ql)?://[^/@:\s]*:)\S+(?=@)|(?<=://[^/@:\s]*:)[^/@\s]+(?=@)|(?<=\b[rs]k_)\w+|(?<=hscircle1|hsrecovery1)[\w-]+")]
    private static partial Regex SecretPattern();
}
