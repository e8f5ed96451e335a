using System.Text.RegularExpressions;

namespace Hyperspace.Actors.Guard;

/// <summary>
/// Distinguishes source code from an unquoted secret. A password can show one sign of code, as <c>blue.horse</c> and <c>dbSecret</c> do, so a value is code
/// only if it is an expression with at least two. Each sign of a secret cancels one of them. Every pattern reads a bounded number of characters.
/// </summary>
internal static partial class SourceCode
{
    /// <summary>The pattern of a type annotation, such as <c>Optional[str]</c> or <c>string | null</c>. It does not end with the name of a secret.</summary>
    public const string Annotation = """
        (&?str(ing)?|bytes|([a-z]{1,16}\.)?[A-Z][A-Za-z]{1,40})([\[<][^=\n]{1,120}[\]>])?\??(\ ?\|\ ?[A-Za-z]{1,40}(\[[\w, ]{1,80}\])?){0,4}
        (?<!(?i:pass(word|wd|phrase|code)?|pwd?|secret|key|token))
        """;

    /// <summary>The pattern of a word that shows a text to be the name of a variable or setting that holds a secret.</summary>
    public const string VariableWord = "(?i:pass|pw|secret|key|token|cred|auth|val|conf|string)";

    private const RegexOptions Options = FormatRules.Options;
    private const int MinSigns = 2;

    // A name consists of words. A random string has many fragments of one or two characters, or many digits.
    private const string Identifier = """
        [$\#]?(?=[A-Za-z_])(?!([A-Za-z]{0,32}[0-9]{1,8}(?![0-9])){3})
        (?>((?!((?>[A-Z]?[a-z]{1,3}|[A-Z]{1,3}(?![a-z])|[0-9]{1,3})(?<![A-Za-z][a-z]{2}|[A-Z]{3})){4})
          (?>[A-Z]?[a-z]{1,24}|[A-Z]{1,24}(?![a-z])|(?<![0-9])[0-9]{1,5}|_)){1,24})(?!\w)
        """;

    /// <summary>Returns whether the unquoted value at an index is code.</summary>
    /// <param name="text">The whole text.</param>
    /// <param name="start">The index of the value.</param>
    /// <param name="name">The name to which the value belongs, or an empty string.</param>
    public static bool IsAt(string text, int start, string name)
    {
        if (Keyword.IsMatch(text, start))
        {
            return true;
        }

        if (Expression.Match(text, start) is not { Success: true } expression)
        {
            return false;
        }

        var value = expression.Value;

        // Programs generate tokens, so a token rarely consists of words.
        var isToken = name.EndsWith("token", StringComparison.OrdinalIgnoreCase);
        ReadOnlySpan<bool> ofCode =
        [
            MemberAccess.IsMatch(value),
            expression.Groups["bracket"].Success,
            Arguments.IsMatch(value),
            SecretWord.IsMatch(value),
            CodeWord.IsMatch(value),
            IsSameName(value, name),
            Position.IsMatch(text, start) || isToken,
        ];
        ReadOnlySpan<bool> ofSecret = [SecretShape.IsMatch(value), Setting.IsMatch(text, start)];
        return ofCode.Count(true) - ofSecret.Count(true) >= MinSigns;
    }

    /// <summary>Returns whether two paths end with the same name, ignoring case and underscores.</summary>
    public static bool IsSameName(string first, string second) => GetLastName(first).Equals(GetLastName(second), StringComparison.OrdinalIgnoreCase);

    private static string GetLastName(string path) => path[(path.LastIndexOf('.') + 1)..].Replace("_", "", StringComparison.Ordinal);

    // A built-in type or constant, an opening bracket, an option, a YAML tag, a validation rule, a comment, a regular expression or a PHP variable.
    [GeneratedRegex(
        """
            \G( (str(ing)?|bytes|int|number|bool(ean)?|any|unknown|object|void|None|True|False|null|undefined|true|false|(?i:n?(var)?char)\([0-9]{1,4}\)
                | !(Ref|Sub|vault|secret) | [({]{1,3})(\[\])?[),:;>\]]{0,4}(?![^\s"'`])
              | -- | \((await|new|typeof)\  | required\| | /\*[\#@ ] | /\^ | (?<=\$[\w>-]{1,80}\ ?=\ ?|=>\ )\$[A-Za-z_]+\b )
            """,
        Options
    )]
    private static partial Regex Keyword { get; }

    // Names, up to the first space or string. A bracket in code is closed or continues on the next line, and no word follows it.
    [GeneratedRegex(
        $$"""
            \G!{0,2}({{Identifier}}(([?!]?\.|::|->){{Identifier}}){0,8}(\?\.|[?!])?)?
            ( (?<bracket>(?=[(\[<]))(?=\(\\{0,8}["']|[^\n]{0,200}([)\]>]|[(\[{,]\r?\n|\ (or|and|if|\|\||&&)\ ))
              (?>({{Identifier}} | -?\b([0-9]{1,4}|0x\w\w)\b | \((string|byte|int|long|double|bool)\??\) | [)\]>](?![\w$]) | -> | =>? | [.,:(\[<{}?!*]){1,64})
              (;?(?![^\s"'`\\]) | (?<=\()(/|[$@]\\{0,8}"))
            | (?<=[\w?!])(?=[.,:;)\]}]{0,6}(?![^\s"'`\\]) | [,)}]{1,3}\w{1,40}[=:]) )
            """,
        Options
    )]
    private static partial Regex Expression { get; }

    [GeneratedRegex(@"(\.|::|->)[\#A-Za-z_]", Options)]
    private static partial Regex MemberAccess { get; }

    // Brackets that hold more or less than one word or number, a chain of calls, a small index, or a function whose name has several words.
    [GeneratedRegex(@"[(\[<](?![A-Za-z0-9]+[)\]>]) | [)\]][.(\[]\w | \[[0-2]\] | [a-z][_A-Z]\w{1,40}\(", Options)]
    private static partial Regex Arguments { get; }

    [GeneratedRegex(
        """
            ((?<![A-Za-z])|(?=[A-Z][a-z])|(?<=auth|api))(?i:pass(word|wd|phrase)|getpass|pwd|secret|token|key|auth|cred(ential)?)s?
            (?=[0-9]?(?!\w)|_?(?i:str|bytes|hash|type|schema|pem|header|dict))
            """,
        Options
    )]
    private static partial Regex SecretWord { get; }

    // A usual first word of an expression, or a usual last word of a type or variable.
    [GeneratedRegex(
        """
            ^(_?(?i:this|self|cls|os|process|env|args|settings|config|options|opts|params|request|req)[?!]?\. | _[a-z] | is[A-Z_]
              | (Optional|Annotated|Union|Promise)[\[<] | (get|read|load|create|generate|hash|input|str|bytes)(?![a-z])\w*\(
              | (new|old|current|hashed|encrypted|raw|plain)_?(?i:pass|secret) )
            | ((?<![A-Za-z])|(?=[A-Z][a-z]))
              (?i:str(ing)?|bytes|hash|value|data|types?|schema|(api|private|access|signing|client)_?(key|token|secret))(?!\w)
            """,
        Options
    )]
    private static partial Regex CodeWord { get; }

    // The value of a declared variable or a member, a base class, the body of a lambda, an argument, or the left side of an operator.
    [GeneratedRegex(
        $$"""
            \G( (?<=((?<!(?i:env|environment|connection)\ )\b(const|let|var|string\??)\ |\b(this|self|cls)\.[\w.\#]{0,80})\w{1,80}\ =\ )
              | (?<=(?i:password|pwd|secret|key|credentials):\ {{Annotation}}\ =\ ) | (?<=\w\.\w{1,64}\ =\ )[^\n;]{1,200};
              | (?<=\bclass\ \w{1,80}\ :\ |=>\ |["']\]\ =\ )
              | (?<=[=:]\ ?)[^\s,]{1,160}?(,|(?<![(\[]\w{0,64})\)|\ (\|\|?|\?\??|&&|[!=]==?|\+|or|if|as|\}\)?[,;)])\s|\r?\n[ \t]{1,64}\?\ ) )
            """,
        Options
    )]
    private static partial Regex Position { get; }

    // People end a password with a number or an exclamation mark, replace its letters with digits, and call it "my secret". Random text has fragments.
    [GeneratedRegex(
        """
            [0-9!]$ | [(\[<]([3-9]|[0-9]{2,})[)\]>]\W*$ | [A-Za-z][0-9][a-z] | ^(?i:my|super|top|very)
            | [A-Z]{2}(?<!K)[a-z]{1,2}(?![a-z]) | [a-z][0-9]+[A-Z][a-z]{0,2}(?![a-z])(?<!Key)
            """,
        Options
    )]
    private static partial Regex SecretShape { get; }

    // A pair in a connection string, or "name=value" outside a list of arguments.
    [GeneratedRegex("""\G( (?<==[^\n;=]{0,120};\ ?[\w ]{1,40}=\ ?) | (?<==)(?<!([(,]\ ?|(^|\n)[ \t]{2,64})[a-z_]\w{0,80}=) )""", Options)]
    private static partial Regex Setting { get; }
}
