using System.Text.RegularExpressions;
using Hyperspace.Actors.Runtime.Configuration;

namespace Hyperspace.Host.Common;

/// <summary>Redacts tickets, secret keys and the passwords in URLs, such as <c>postgres://user:password@host/name</c>, from printed text.</summary>
internal static partial class PasswordRedactor
{
    /// <summary>Returns a value, or a message that quotes one value, with each password and secret key replaced by asterisks.</summary>
    public static string Redact(string text)
    {
        text = DatabaseUrlPattern().Replace(text, url => DatabaseUrl.Redact(url.Value));
        return SecretPattern().Replace(ParameterPattern().Replace(text, "***"), "***");
    }

    // A password can contain spaces and quotes, so only the end of the text ends the URL.
    [GeneratedRegex(@"postgres(ql)?://.*?(?=('\.)?\z)", RegexOptions.IgnoreCase | RegexOptions.Singleline)]
    private static partial Regex DatabaseUrlPattern();

    // A secret in a connection string that is no URL. It is replaced first, because an @ in it would look like the end of a password.
    [GeneratedRegex(@"(?<=\b(password|sslpassword|oauth_client_secret|scram_client_key|scram_server_key)=)[^&\r\n]+", RegexOptions.IgnoreCase)]
    private static partial Regex ParameterPattern();

    [GeneratedRegex(
        """
              (?<=://[^/@:\s]*:)[^/@\s]+(?=@)          # The password in any other URL.
            | (?<=\b[rs]k_)\w+                         # A restricted or secret API key.
            | (?<=hscircle1|hsrecovery1)[\w-]+         # A circle's ticket or recovery code.
            """,
        RegexOptions.IgnorePatternWhitespace
    )]
    private static partial Regex SecretPattern();
}
