using System.Net;
using System.Text.RegularExpressions;

namespace Hyperspace.Actors.Guard;

/// <summary>The redaction rules for values that have a recognizable format. A rule redacts its pattern's group <c>value</c>, or else the whole match.</summary>
internal static partial class FormatRules
{
    /// <summary>The options of all redaction patterns. A space or a number sign in a pattern must be escaped, except in a character class.</summary>
    public const RegexOptions Options = RegexOptions.IgnorePatternWhitespace | RegexOptions.ExplicitCapture | RegexOptions.CultureInvariant;

    /// <summary>The rules that apply to every audience.</summary>
    public static IReadOnlyList<RedactionRule> Credentials { get; } =
    [
        Rule("private-key", PrivateKey),
        Rule("api-key", VendorKey, match => !ExampleKey.IsMatch(match.Value)),
        Rule("token", Token, match => ContextRules.IsGenerated(match.Groups["value"].Value, minLength: 8)),
        Rule("secret", QueryToken, match => !ContextRules.IsPlaceholder(match.Groups["value"].Value)),
        Rule("cookie", Cookie, match => SessionCookie.IsMatch(match.Groups["value"].Value)),
        Rule("credentials", UrlLogin, match => !ContextRules.IsPlaceholder(match.Groups["password"].Value)),
        Rule("card", Card, match => HasLuhnChecksum(match.Value)),
        Rule("seed-phrase", SeedPhrase),
        Rule("seed-phrase", LabeledSeedPhrase),
    ];

    /// <summary>The rules that apply only to the public. They run last, because personal data can be part of a credential.</summary>
    public static IReadOnlyList<RedactionRule> PersonalData { get; } =
    [
        Rule("email", Email),
        Rule("address", Address, match => IPAddress.IsValid(match.ValueSpan)),
        Rule("user", HomeDirectory),
        Rule("iban", Iban, match => HasIbanChecksum(match.Value)),
        Rule("phone", Phone),
    ];

    /// <summary>Creates a rule from a pattern and an optional check of each match.</summary>
    public static RedactionRule Rule(string kind, Regex pattern, Func<Match, bool>? applies = null) => new(kind, pattern, (_, match) =>
        {
            if (applies is not null && !applies(match))
            {
                return null;
            }

            var value = match.Groups["value"] is { Success: true } group ? group : match;
            return value.Index..(value.Index + value.Length);
        });

    private static bool HasLuhnChecksum(string number)
    {
        var sum = 0;
        foreach (var (position, digit) in number.Where(char.IsAsciiDigit).Reverse().Index())
        {
            var weight = position % 2 == 0 ? 1 : 2;
            var product = (digit - '0') * weight;
            sum += (product / 10) + (product % 10);
        }

        return sum % 10 == 0;
    }

    // ISO 13616.
    private static bool HasIbanChecksum(string iban)
    {
        var rearranged = iban[4..] + iban[..4];
        var remainder = 0;
        foreach (var symbol in rearranged.Where(c => c != ' '))
        {
            var extended = char.IsAsciiDigit(symbol) ? (remainder * 10) + symbol - '0' : (remainder * 100) + symbol - 'A' + 10;
            remainder = extended % 97;
        }

        return remainder == 1;
    }

    [GeneratedRegex(
        """
            -----BEGIN[A-Z0-9 ]{1,24}PRIVATE\ KEY(\ BLOCK)?-----          # A header without a body is only a mention.
              (?=(\s|\\{1,4}[rn]){0,64}([\w+/=]{1,20}\s{1,4}-----END|[\w-]{1,16}:)|[\s\S]{0,64}?[A-Za-z0-9+/]{20})
              [\s\S]*?(-----END[A-Z0-9 ]{1,32}-----|$)
            | \b(AGE-SECRET-KEY-1[0-9A-Z]{40,} | nsec1[a-z0-9]{58} | [xyztuv]prv[A-Za-z0-9]{90,} | (5[HJK]|[KL][w-z1-5])[1-9A-HJ-NP-Za-km-z]{49,50}\b)
            """,
        Options
    )]
    private static partial Regex PrivateKey { get; }

    [GeneratedRegex(
        """
            (\b(?<![a-z]-)|(?<=\\[nrt]))(?=[\w.~:/-]{19})                                                 # No key is shorter, but most words are.
            ( ( [sr]k[-_] | gh[pousr]_ | github_pat_ | gl(pat|rt|dt|ptt|cbt)- | gl(sa|c)_ | xox[a-z]- | xapp- | AIza | ya29\. | GOCSPX- | 1//0 | npm_
              | shp(at|ca|pa|ss)_ | do[opr]_v1_ | hv[sbr]\. | SG\. | whsec_ | dckr_pat_ | lin_api_ | ntn_ | sbp_ | sb_secret_ | gsk_ | xai- | pplx-
              | dp\.(pt|st|sa)\. | pscale_ | sntry[su]_ | sq[pua]_ | sq0(atp|csp)- | PMAK- | NRAK- | ATATT | AKCp | pul- | rubygems_ | nfp_ | figd_ | xkeysib-
              | hf_ | pypi- | r8_ | tskey- | lsv2_ | nvapi- | tvly- | hscircle1 | hsrecovery1 | [A-Za-z0-9]{14}\.atlasv1\. )
              (?=[\w.-]{0,64}?([A-Za-z0-9]{16}|[0-9][A-Za-z]{1,8}[0-9]|[a-z][A-Z]{2}))[\w.-]{15,}[\w-]     # Not a name such as npm_config_registry.
            | A(KI|SI|BI|CC)A[0-9A-Z]{16}\b | (dapi|SK|key-)[0-9a-f]{32}\b | [0-9a-f]{32}-us[0-9]{1,2}\b | oy2[a-z0-9]{43}\b
            | s\.(?=[A-Za-z]{0,22}[0-9])[A-Za-z0-9]{24}\b(?!\()                                           # Vault before 1.10
            | (bot)?[0-9]{8,10}:AA[\w-]{30,} | [MNO][\w-]{23,25}\.[\w-]{6}\.[\w-]{27,} | [\w~.]{3}[78]Q~[\w~.-]{31,}  # Telegram, Discord, Entra ID
            )
            """,
        Options
    )]
    private static partial Regex VendorKey { get; }

    [GeneratedRegex("(?i)[-_.](x{8,}$|your[-_])", Options)]
    private static partial Regex ExampleKey { get; }

    [GeneratedRegex(
        """
            (?<value>eyJ(?<=(^|[^\w-]|\\[nrt])eyJ)[\w-]{8,}\.[\w-]{8,}\.[\w-]*)
            | (?i: bearer\s{1,8}(?<value>[\w.~+/=|-]{7,}[\w=])
              | authorization\\{0,8}["']?\s{0,8}[:=,]\s{0,8}\\{0,8}["']?
                ((digest|aws4-hmac-sha256)\ (?<value>\w{1,16}=[^\r\n\[\]]+) | ([a-z][\w-]{1,20}\ )?(?<value>[\w.~+/=:-]{7,}[\w=]))
              | [?&](key|code|sid|session(id)?)=(?<value>[\w~%+=-]{16,})
              | (hooks\.slack\.com/\w{1,16}|discord(app)?\.com/api/webhooks|\.office\.com/webhookb2|infura\.io/v3|alchemy\.com/v2)/(?<value>[\w/@-]{20,}) )
            """,
        Options
    )]
    private static partial Regex Token { get; }

    [GeneratedRegex(@"(?i)[?&](token|sig|(x-amz-|x-goog-)?signature)=(?<value>[\w.~%+/=-]+)", Options)]
    private static partial Regex QueryToken { get; }

    [GeneratedRegex(
        """(?i)(cookie(\\{0,8}["']?\ ?[:=]|(?<=--cookie))|\ -b(?=\ ))\ ?\\{0,8}["']?(?<value>[\w.-]{1,64}=[^\s;"'`\\]+(;\ ?[^\s;"'`\\]+)*)""",
        Options
    )]
    private static partial Regex Cookie { get; }

    [GeneratedRegex(@"(?i)(sid|sess|auth|token|jwt)\w{0,16}=[\w%] | =[\w%+/-]{16}", Options)]
    private static partial Regex SessionCookie { get; }

    [GeneratedRegex(
        """
            ://(?<value>[^\s/?#"'\\<>:\[]{0,128}:(?!([0-9]{1,5}|\$?\{?(?i:port)\}?)[/?,])(?<password>[^\s/"'\\]{1,256}|[^\s@"'\\]{1,256}))@(?!sha256:)
            | ://(?<value>(?<password>(?=[\w-]{0,32}[0-9])[\w-]{20,256}))@
            | :(?<!redacted:)(?<value>(?<password>[^\s:"']{1,64}))@tcp\(
            """,
        Options
    )]
    private static partial Regex UrlLogin { get; }

    // Stripe's test numbers are excluded.
    [GeneratedRegex(@"(?<![\w.+#/-])(?!4242.?4242|4000.?00)(3[47]([ -]?[0-9]){13}|(4[0-9]|5[1-5]|2[2-7]|35|6[0245])([ -]?[0-9]){14})\b", Options)]
    private static partial Regex Card { get; }

    // This rule runs after SeedPhrase, because "seed" and "phrase" can be words of a phrase.
    [GeneratedRegex(@"(?i:mnemonic|seed|phrase)(\ is)?[:= ]{1,3}(?<value>((?!(the|and|for|are|not|with)\b)[a-z]{3,8}\ ){11,23}[a-z]{3,8})\b", Options)]
    private static partial Regex LabeledSeedPhrase { get; }

    // A whole line or string without the common words that BIP-39 lacks.
    [GeneratedRegex(
        """
            (?<![^"'\n])(?=[a-z ]{47})
            (?![a-z ]{0,216}\b(the|and|for|are|was|not|but|with|from|has|were|its|which|their|been|than|them|after|must|should)\b)
            [a-z]{3,8}(\ [a-z]{3,8}){11}((\ [a-z]{3,8}){3}){0,4}(?=$|["'\r\n\\])
            """,
        Options
    )]
    private static partial Regex SeedPhrase { get; }

    [GeneratedRegex(
        """
            \b(?!git@(github\.com|gitlab\.com|bitbucket\.org)\b)(?>[\w.%+-]{1,64})@(?![0-9]{1,4}\.[0-9])(?>([\w-]{1,63}\.){1,8}\p{L}{2,24})
            (?<!\.(png|jpe?g|gif|svg|webp|js|json|css|service|socket|timer))
            """,
        Options
    )]
    private static partial Regex Email { get; }

    [GeneratedRegex(
        """
            (?<![\w.]|[Vv]ersion[ =:]{1,2}|==|Chrome/)
            ( (?!127\.|255\.|169\.254\.169\.254|[0-9]\.[0-9]\.)       # Loopback, masks, cloud metadata, versions and public resolvers identify no one.
              [0-9]{1,3}(\.[0-9]{1,3}){3}(?!\w|\.[0-9])
            | [23fF][0-9a-fA-F]{3}(::?[0-9a-fA-F]{1,4}){1,7}(::)?(?!\w) )
            """,
        Options
    )]
    private static partial Regex Address { get; }

    [GeneratedRegex(
        """((?<![\w.~\]}-])/(home|Users)/|:\\{1,4}(?i:Users)\\{1,4})(?!(Shared|Public|Default|All|runner|user)\b)(?<value>\w([\w.-]*\w)?)""",
        Options
    )]
    private static partial Regex HomeDirectory { get; }

    [GeneratedRegex(@"\b[A-Z]{2}[0-9]{2}([A-Z0-9]{11,30}|\ [A-Z0-9]{4}(\ (?![A-Z]{4})[A-Z0-9]{4}){1,6}(\ (?![A-Z]{3})[A-Z0-9]{1,3})?)\b", Options)]
    private static partial Regex Iban { get; }

    [GeneratedRegex(@"(?<![\w.+#-])(\+[1-9]([ ./()-]{0,2}[0-9]){7,14}|(\([0-9]{3}\)\ ?|[0-9]{3}[.-])[0-9]{3}[.-][0-9]{4}(?![.-][0-9]))\b", Options)]
    private static partial Regex Phone { get; }
}
