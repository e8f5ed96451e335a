using System.Text.RegularExpressions;

namespace Hyperspace.Actors.Guard;

/// <summary>Finds the string literals in an assigned expression, such as <c>env["PW"] ?? "x"</c>. It reads a bounded number of characters.</summary>
internal static partial class AssignedLiterals
{
    private const RegexOptions Options = FormatRules.Options;
    private const int MaxLength = 512;
    private const int MaxTokens = 64;
    private const int MaxDepth = 4;

    // The redactor removes one literal of an expression in each of its rounds.
    private const int MaxLiterals = 6;

    /// <summary>The use that an expression makes of a literal.</summary>
    public enum Role
    {
        /// <summary>A lookup key, an index, a named option or a side of a comparison.</summary>
        Key,

        /// <summary>An argument of an unknown function, or text that is appended to a variable.</summary>
        Argument,

        /// <summary>A possible result: the whole expression, a branch, a default, or the argument of a conversion.</summary>
        Result,
    }

    /// <summary>Returns the literals of the expression that starts at an index, except for keys.</summary>
    public static IEnumerable<(NamedValue Value, Role Role)> Find(string text, int start) =>
        Scan(text, start).Where(literal => literal.Role != Role.Key).Take(MaxLiterals);

    private static IEnumerable<(NamedValue Value, Role Role)> Scan(string text, int start)
    {
        var limit = Math.Min(text.Length, start + MaxLength);
        var outer = new Stack<Scope>();
        var scope = new Scope(Call: Match.Empty, Commas: 0, Role.Result);
        var previous = Match.Empty;
        var at = start;
        for (var count = 0; count < MaxTokens && at < limit && outer.Count <= MaxDepth; count++)
        {
            var token = Token.Match(text, at);
            if (!token.Success || !Continues(previous, token, outer.Count))
            {
                yield break;
            }

            at = token.Index + token.Length;
            var role = Min(scope.Role, GetRoleAfter(previous));
            if (token.Groups["quote"].Success)
            {
                var literal = NamedValue.Parse(text, token.Groups["quote"].Index);
                at = literal.FindClose(text, limit);
                yield return (literal, Comparison.IsMatch(text, at) ? Role.Key : role);
            }
            else if (token.Groups["open"].Success)
            {
                outer.Push(scope);
                var call = Callee.Match(text, at);
                scope = new Scope(call, Commas: 0, Min(role, GetRole(text, at, call, commas: 0)));
            }
            else if (token.Groups["close"].Success)
            {
                scope = outer.Pop();
            }
            else if (token.Groups["comma"].Success)
            {
                scope = new Scope(scope.Call, scope.Commas + 1, Min(outer.Peek().Role, GetRole(text, at, scope.Call, scope.Commas + 1)));
            }

            previous = token;
        }
    }

    // Two operands in a row are prose, or the end of a string that encloses the code. Only the parts of one literal may follow each other.
    private static bool Continues(Match previous, Match token, int depth)
    {
        if (depth == 0 && token.Groups["inner"].Success)
        {
            return false;
        }

        var isAfterLiteral = previous.Groups["quote"].Success;
        var isAfterOperand = isAfterLiteral || previous.Groups["word"].Success || previous.Groups["close"].Success;
        if (isAfterOperand && depth == 0 && token.Groups["line"].Success)
        {
            return token.Groups["choice"].Success;
        }

        var isJoined = isAfterLiteral && token.Groups["quote"].Success && (depth > 0 || token.Groups["quote"].Index == token.Index);
        return isJoined || !isAfterOperand || !(token.Groups["quote"].Success || token.Groups["word"].Success);
    }

    private static Role GetRoleAfter(Match token)
    {
        if (token.Groups["compare"].Success)
        {
            return Role.Key;
        }

        return token.Groups["affix"].Success ? Role.Argument : Role.Result;
    }

    private static Role GetRole(string text, int argument, Match call, int commas)
    {
        if (Label.Match(text, argument) is { Success: true } label)
        {
            return label.Groups["default"].Success ? Role.Result : Role.Key;
        }

        if (!call.Success || (commas == 0 && call.Groups["lookup"].Success))
        {
            return Role.Key;
        }

        return call.Groups[commas == 0 ? "conversion" : "default"].Success ? Role.Result : Role.Argument;
    }

    private static Role Min(Role first, Role second) => first < second ? first : second;

    // The group "inner" marks the tokens that end an expression unless they are in brackets. A quote after two others starts a docstring.
    [GeneratedRegex(
        $$"""
            \G(?!(?<=\w:\ ?)\r?\n)[ \t]{0,64}(?<line>\\?\r?\n[ \t]{0,64})?
            ( (?<!["']\\{0,8}["'])(?<quote>{{NamedValue.Prefix}}\\{0,8}["'`]) | (?<compare>[!=]==?|(not\ )?in\ |is\ (not\ )?)
            | (?<choice>\|\| | \?[?:]?(?![.\[]) | :(?!:)(?<=\?[^;]{1,256}) | (?<=["']\ ?)\+ | (?<affix>\+))
            | (or|and|if|else|not|await|new|as)\b | &&|[?!]?\.(?=\w)|::|->|!|<\w{1,32}\??> | (?<word>[\w$]{1,128})
            | (?<open>\(|(?<=\S)(\?\.?)?\[|\[(?=redacted)) | (?<inner>(?<open>[\[{]) | (?<close>[)\]}]) | (?<comma>,) | =>|[-=*<>.:]) )
            """,
        Options
    )]
    private static partial Regex Token { get; }

    [GeneratedRegex(@"\G\ ?([!=]=|(not\ )?in\ )", Options)]
    private static partial Regex Comparison { get; }

    // The function before an opening parenthesis. Parentheses that group count as a conversion, and those of a tuple do not match.
    [GeneratedRegex(
        """
            \G(?<=( (?<conversion>(?<![\w$>)\]])(?!\([^\s(]{1,80}["'],\ )
                    | \b(str|bytes|bytearray|String|Secret(Str|Bytes|String)?|SecureString|Some|Field
                    | (Buffer\.|String::)from|GetBytes|Encoder\(\)\.encode|default|unwrap_or|orElse|(?i:hash(pw|sync|_?password)?)|new\ \w{0,32}Key))
                | (?<lookup>(?<default>(?i:\b(get_?env\w{0,16}|env(\.str)?|config|get(_?(value|string|property|ordefault|valueordefault))?
                    |pop|setdefault|fetch)))
                    | \b_?(?i:get|read|load|find|query|require|import)\w{0,48} | \$)
                | \w )(<\w{1,32}\??>)?\()
            """,
        Options
    )]
    private static partial Regex Callee { get; }

    [GeneratedRegex(@"\G\s{0,64}((?<default>default(_?[vV]alue)?|fallback)|\w{1,64})\ ?(=(?![=>])|:(?!:))", Options)]
    private static partial Regex Label { get; }

    private sealed record Scope(Match Call, int Commas, Role Role);
}
