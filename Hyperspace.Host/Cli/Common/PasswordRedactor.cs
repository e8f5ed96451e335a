using System.Text.RegularExpressions;

namespace Hyperspace.Host.Cli.Common;

/// <summary>Redacts tickets, secret keys and the passwords in URLs, such as <c>postgres://user:password@host/name</c>, from printed text.</summary>
internal static partial class PasswordRedactor
{
    /// <summary>Returns the text with each password and secret key replaced by asterisks.</summary>
    public static string Redact(string text) => SecretPattern().Replace(ParameterPattern().Replace(text, "***"), "***");

    // A secret among libpq's parameters. It is replaced first, because an @ in it would look like the end of a password.
    [GeneratedRegex(@"(?<=\b(password|sslpassword|oauth_client_secret|scram_client_key|scram_server_key)=)[^&\r\n]+", RegexOptions.IgnoreCase)]
    private static partial Regex ParameterPattern();

    [GeneratedRegex(
        """
              (?<=postgres(ql)?://[^/@:\s]*:)\S+(?=@)  # A database password, up to the last @, because it may contain an unescaped @ or slash.
            | (?<=://[^/@:\s]*:)[^/@\s]+(?=@)          # The password in any other URL.
            | (?<=\b[rs]k_)\w+                         # A restricted or secret API key.
            | (?<=hscircle1|hsrecovery1)[\w-]+         # A circle's ticket or recovery code.
            """,
        RegexOptions.IgnorePatternWhitespace
    )]
    private static partial Regex SecretPattern();
}
