using System.Text.RegularExpressions;

namespace Hyperspace.Actors.Guard;

/// <summary>
/// The redaction rules for credentials that only the preceding text identifies, as in <c>DB_PASSWORD=x</c>, <c>sshpass -p x</c> or "the password is x". The
/// more ambiguous that text is, the more the value itself must look like a credential.
/// </summary>
internal static partial class ContextRules
{
    private const RegexOptions Options = FormatRules.Options;
    private const int MinPasswordLength = 6;
    private const int MinKeyLength = 16;

    // The space between two arguments, in a shell command or a JSON array.
    private const string Space = """(\\{0,8}["'],\s{0,16}(?=\\{0,8}["'])|[ \t]{1,16}(\\\r?\n[ \t]{0,16})?)""";

    // The arguments between a program and its option. They end with the command or the clause.
    private const string Arguments = """(\.exe)?[ "'\\]((?!\w[.,]\ )[^\n|;&`]|\\\r?\n){0,200}?""";

    // An assignment to several names, up to the element that belongs to this name. Each name before it skips one element.
    private const string Unpacking = """
        (?=(,\ [\w.]{1,40}){0,3}[)\]]?\ =\ )(?<=(^|[\n":;`])[ \t]{0,32}((const|let|var)\ )?[(\[]?((?<before>[\w.]{1,40}),\ ){0,3}[\w.]{1,80})
        (?(before)|(?=,))(,\ [\w.]{1,40}){0,3}[)\]]?\ =\ (?>[(\[]?)(?=(\\{0,8}["'][^\n,]{1,80}|[\w.]{1,80}),\ (?!\w{1,40}\ ?=))
        ((?<-before>)[^\n,]{1,80},\ ){0,3}(?(before)(?!))(?=[\w.$@]{0,40}(\\{0,8}["']|\())
        """;

    // The default of a setting that is read by its name, as in getenv("DB_PASSWORD", "x") or env.DB_PASSWORD || "x".
    private const string Fallback = """
        ((?<=(?i:env|\bget)\(\\{0,8}["'][\w.-]{1,80})\\{0,8}["'],\ ? | ((?<=\w\.\w{1,80})|\\{0,8}["'][\])])\ (\|\||\?\?|or)\ )(?=\\{0,8}["'])
        """;

    /// <summary>The rules, which apply to every audience.</summary>
    public static IReadOnlyList<RedactionRule> All { get; } =
    [
        Rule(Name, IsNamedSecret),
        Rule(Option, IsArgument),
        Rule(Statement, IsArgument),
        FormatRules.Rule("secret", NearbyPassword),
        FormatRules.Rule("secret", Passphrase, match => match.Groups["value"].Value.Split(' ').Count(Prose.IsMatch) <= 1),
    ];

    /// <summary>Returns whether a value stands for a credential without being one: a variable, a template, a path or a keyword.</summary>
    public static bool IsPlaceholder(string value) => Placeholder.IsMatch(value);

    /// <summary>Returns whether a value mixes characters in a way that words, identifiers and numbers do not.</summary>
    public static bool IsGenerated(string value, int minLength) =>
        value.Length >= minLength && value.Any(char.IsLetter) && Mixed.IsMatch(value) && !IsPlaceholder(value) && !Prose.IsMatch(value);

    private static RedactionRule Rule(Regex prefix, Func<string, Match, NamedValue, bool> isSecret) =>
        new("secret", prefix, (text, match) => FindSecret(text, match, isSecret));

    private static Range? FindSecret(string text, Match match, Func<string, Match, NamedValue, bool> isSecret)
    {
        // The match ends before the elements that it skips, so that they are searched too.
        var start = match.Groups["element"] is { Success: true } element ? element.Index : match.Index + match.Length;
        var value = NamedValue.Parse(text, start);
        var isSecretValue = IsCandidate(value) && !IsCode(text, match, value) && isSecret(text, match, value);

        // Literals go first: redacting the code before one would hide that it belongs to the name.
        if (match.Groups["assign"].Success && !(isSecretValue && value.IsQuoted))
        {
            foreach (var (literal, role) in AssignedLiterals.Find(text, start))
            {
                if (literal.Start != value.Start && CanBeSecret(literal, role, match.Groups["name"].Value) && isSecret(text, match, literal))
                {
                    return literal.Start..literal.FindEnd(text);
                }
            }
        }

        return isSecretValue ? value.Start..value.FindEnd(text) : null;
    }

    private static bool IsCandidate(NamedValue value) => value.Head != "" && !IsPlaceholder(value.Head) && !(value.IsTemplate && Template.IsMatch(value.Head));

    // Backticks hold a string after an equals sign, and can hold code in Markdown.
    private static bool IsCode(string text, Match match, NamedValue value)
    {
        var isLiteral = value.IsQuoted && (value.Quote != '`' || match.ValueSpan.EndsWith(" = "));
        return !isLiteral && (match.Groups["code"].Success || SourceCode.IsAt(text, value.Start, match.Groups["name"].Value));
    }

    // Most arguments are options or messages, so an argument must look like a credential.
    private static bool CanBeSecret(NamedValue literal, AssignedLiterals.Role role, string name)
    {
        var head = literal.Head;
        if (!IsCandidate(literal) || Pattern.IsMatch(head) || SourceCode.IsSameName(head, name))
        {
            return false;
        }

        var isGeneratedWord = IsRandom(head, MinPasswordLength) && !head.Contains(' ', StringComparison.Ordinal);
        return role == AssignedLiterals.Role.Result || isGeneratedWord || CamelCase.IsMatch(head);
    }

    private static bool IsNamedSecret(string text, Match match, NamedValue value)
    {
        var written = match.Groups["name"].Value;
        var name = WordBoundary.Replace(match.Groups["qualifier"].Value + written, "_").ToLowerInvariant();
        if (SecretName.Match(name) is not { Success: true } kind || HarmlessName.IsMatch(name) || IsLink(match, value))
        {
            return false;
        }

        var isOption = written[0] == '-' && text.AsSpan(0, match.Groups["name"].Index) is not [.., ')'];
        var isVariable = !written.Any(char.IsLower);
        if (!isOption && !match.Groups["assign"].Success)
        {
            return IsSecretInProse(text, kind, value, hasVerb: match.Groups["verb"].Success);
        }

        // In Kubernetes and cloud tools, these fields name a resource.
        if (written.TrimStart('-') is "secret" or "auth" or "credentials" && ResourceName.IsMatch(value.Head))
        {
            return false;
        }

        var isSetting = match.Value[^1] == '=';
        if (kind.Groups["password"].Success || kind.Groups["key"].Success)
        {
            return isSetting || (isOption ? IsArgument(text, match, value) : IsLiteral(text, value));
        }

        return kind.Groups["any"].Success
            ? isVariable && IsRandom(value.Head, MinKeyLength)
            : IsToken(name, value, isAssignedVariable: isVariable && isSetting);
    }

    // A Markdown link, as in "[secret-number]: guessing.html" or "[the secret game](ch02.html)".
    private static bool IsLink(Match match, NamedValue value) =>
        match.Groups["assign"].Success
            ? match.Value.TrimEnd().EndsWith("]:", StringComparison.Ordinal) && LinkTarget.IsMatch(value.Head)
            : !match.Groups["verb"].Success && LabelEnd.IsMatch(value.Head);

    private static bool IsSecretInProse(string text, Match kind, NamedValue value, bool hasVerb)
    {
        if (kind.Groups["password"].Success)
        {
            return ((hasVerb || value.Quote == '\'') && IsLiteral(text, value)) || IsGenerated(value.Head, MinPasswordLength);
        }

        return !kind.Groups["field"].Success && IsRandom(value.Head, hasVerb ? MinPasswordLength : MinKeyLength);
    }

    private static bool IsToken(string name, NamedValue value, bool isAssignedVariable) =>
        IsGenerated(value.Head, MinPasswordLength)
        || (value.IsQuoted && CamelCase.IsMatch(value.Head) && name.EndsWith("token", StringComparison.Ordinal))
        || (isAssignedVariable && name.EndsWith("_token", StringComparison.Ordinal));

    private static bool IsArgument(string text, Match match, NamedValue value)
    {
        if (match.Groups["login"].Success)
        {
            return value.Head.Split([':', '%', ','], 2) is [_, [not '/', ..] password] && !IsPlaceholder(password);
        }

        if (match.Groups["ambiguous"].Success)
        {
            return value.Quote == '\'' || IsRandom(value.Head, MinPasswordLength);
        }

        return value.Head[0] != '-' && (value.IsQuoted || !Prose.Match(value.Head).Groups["word"].Success);
    }

    // A plain word is a value only if the clause ends after it: "the password is swordfish", but not "the password is part of the URL".
    private static bool IsLiteral(string text, NamedValue value)
    {
        if (value.IsQuoted)
        {
            return !Message.IsMatch(value.Head);
        }

        var isAssigned = text.AsSpan(0, value.Start).EndsWith(" = ");
        if (!isAssigned && Prose.IsMatch(value.Head))
        {
            return false;
        }

        var isCamelCase = char.IsLower(value.Head[0]) && value.Head.Any(char.IsUpper);
        var isPlainWord = value.Head.All(char.IsLetter) && !Mixed.IsMatch(value.Head) && !isCamelCase;
        return !isPlainWord || ClauseEnd.IsMatch(text, value.Start + value.Head.Length);
    }

    private static bool IsRandom(string value, int minLength) => IsGenerated(value, minLength) && !ResourceName.IsMatch(value);

    [GeneratedRegex(
        $$"""
            (?i)(pass|pw|secret|token|key|auth|cred|mnemonic|psk|_pat)(?<!---\ PASS)(?>[\w-]{0,40})(?<=(?<qualifier>[a-z]{1,12}\ )?(?<name>(?>[\w.-]{1,80})))
            ( (?<assign>(?<code>(?={{Unpacking}}(?<element>)) | (\ \{\ get;[a-z ;]{0,24}\}|\ string|\[\])\ =\  | \ (\?\?|\|\|)=\  | {{Fallback}}))
            | (\ ?\([^()\r\n]{1,32}\)|\ [0-9]|\ (for|of)(\ [^\s:=]{1,40}){1,3})?\\{0,8}["'`]?(\]|\*\*)?
              (?<assign>[ \t]{0,32}(=>|={2,3}(?=\ ?\\{0,8}["'])|\??=(?!=)|:\ ?(&?str(ing)?\??|{{SourceCode.Annotation}}\ )=
                |:(?!\?)(=|-|\*\*(?=\ ))?)
              ([ \t]{1,32}(?![A-Z_]{2,40}=)|\s{1,32}(?="))?)
            | (?<assign>\\{0,8}["']?[,\s]{1,32}\\{0,8}["']?value\\{0,8}["']?\ ?[:=]\ ?                # Kubernetes variables and .NET settings
              | (?<=(define|set\w{0,24}|put)\(\\{0,8}["'][\w.-]{1,80})\\{0,8}["'],\ ?
              | >(?=[^<\s]{1,256}</) | (?<=(set|with)_?\w{1,24})\((?=\\{0,8}["']))                   # XML elements and setters
            | `?(\ (for|of|on|to|in)\ \S{1,40}((?!\ (to|is|was):?\ )\ \S{1,40}){0,3})?
              \ (to|(?<verb>(is|was)(\ now|\ still)?(\ (set|reset|changed)\ to)?)):?\ {1,4}
            | ((?<=["']-[\w-]{1,48})|(?=[ \t])){{Space}} )
            """,
        Options
    )]
    private static partial Regex Name { get; }

    [GeneratedRegex(@"(?<=[a-z0-9])(?=[A-Z])|[-. ]+", Options)]
    private static partial Regex WordBoundary { get; }

    [GeneratedRegex(
        """
            ( (?<password>pass(word|wd|phrase|code)|pwd|(ssh|store|key|require|(db|smtp|mail|admin|root|user|default|redis|ftp|^)_)pass|(^|_|root|bind)pw
                |(master|rediscli_)auth)
            | (?<key>secret|mnemonic|psk|(api|secret|access|account|priv(ate)?|shared|signing|encryption|master|licen[cs]e|subscription|auth|unseal)_?key)
            )(_?(prod(uction)?|staging|dev|test|live|base|hex|value|string|old|new|[0-9]+))*$
            | (token|password|secret|(api|private|client|app|admin|role)_?key)(_|$) | (^|_)(?<field>auth|pass|pat|cred(ential)?s?)$ | (?<field>(?<any>_key$))
            """,
        Options
    )]
    private static partial Regex SecretName { get; }

    // Cursors, public keys and metadata about a secret.
    [GeneratedRegex(
        """
            (^|_)(page|paging|pagination|next|prev(ious)?|continu(e|ation)|cursor|sync|delta|skip|resum(e|ption)|scroll|start(ing)?|forward|backward
              |request|after|before|idempotency|cancel(lation)?|progress|unexpected|[be]os|pad|stop|design|public_key)_?token
            | (public|pub|publishable|site|cache|idempotency|partition|sort|primary|object|s3|gpg|host)_?key$ | (existing|pull|tls)_secret$ | nopasswd
            | (^|_)(no|ask|disabled)_(vault_)?pass | _stdin$
            | _(address|alg(orithm)?|arn|at|encoder|encryption|endpoint|env|expir\w+|field|file|format|guid|hash(er)?|header|(?<!secret_)ids?|in|lifetime
              |limit|method|mint|model|name|path|pattern|policy|prefix|re|ref|regex|symbol|timeout|ttl|type|ur[il]|version)$
            """,
        Options
    )]
    private static partial Regex HarmlessName { get; }

    [GeneratedRegex(
        $$"""
            -(?<=[\s"']-)(?<!\b(mkdir|ssh|cp|run|ps|ls)\ -)
            ( p(?<=(mysql[a-z]{0,8}|mariadb(-\w{1,8})?|7z[az]?|(un)?rar){{Arguments}})(?!(rint|ath|erm|thread)\b)((?<ambiguous>{{Space}})|(?![`"'][\s,\]}]))
            | ( p(?<=sshpass([ "',\\]{1,8}-\w){1,3}|(\b(docker|podman|buildah|skopeo|nerdctl|oras|registry|az|acr|oc|cf)[ "',\\]{1,8}login
                  |\b(mongo[a-z]{0,8}|cqlsh|cypher-shell|twine)){{Arguments}})
              | a(?<=(redis|valkey|keydb)-(cli|benchmark){{Arguments}})
              | P(?<=\b(sqlcmd|bcp|[io]sql|mosquitto_[ps]ub|ipmitool|(un)?zip){{Arguments}})
              | w(?<=\b(ldap[a-z]{3,8}|add-generic-password){{Arguments}})
              | k(?=\ )(?<=\b(openssl|nuget\ push){{Arguments}})
              | N(?<=\bssh-keygen{{Arguments}})
              | (?<login>[uUa]|-(proxy-)?user|-auth)(?<=\b(curl|https?|smbclient|lftp|etcdctl){{Arguments}})
              )({{Space}}|=)? )
            """,
        Options
    )]
    private static partial Regex Option { get; }

    [GeneratedRegex(
        """
            (?i:identified(?<=(['"]|user\ \S{1,64})\ \w{10})\ (with\ \w{1,32}\ )?by\ (?=\\{0,8}["'])) | IDENTIFIED\ BY\ (?!RANDOM)
            | -pass(in|out|word)?\ pass: | requirepass\ (?=\S{1,128}(\n|$))
            | htpasswd\ -(?=[a-zA-Z]{0,4}b)((?=[a-zA-Z]{0,4}n)\w{1,5}|\w{1,5}\ \S{1,128})\ \S{1,64}[ ] | rabbitmqctl\ (add_user|change_password)\ \S{1,64}[ ]
            | machine\ \S{1,128}\s{1,16}login\ \S{1,64}\s{1,16}password[ ] | ConvertTo-SecureString\ (-String\ )?(?=\\{0,8}["']) | (?<ambiguous>vault\ login[ ])
            | (?<ambiguous>:[56]43[0-9]:[\w*.-]{1,64}:[\w*.-]{1,64}:                                  # .pgpass
              | (?i:passw(or)?d|secret|api_?key)(:\ [|>][+-]?\s{1,32}|`?\ {1,32}\|\ {1,32}))          # YAML blocks and Markdown tables
            | (?<ambiguous>[A-Z_](PASSWORD|SECRET|TOKEN|_KEY)(\\{0,8}["'],\ ?|(\\{0,8}["'][\])])?\ (\|\||\?\?|or)\ )(?=\\{0,8}["'][^"'\s]{0,64}[0-9]))
            | /p:(?<=freerdp[^\n]{1,200}) | \ -[AX][ ](?<=\bsnmp(walk|get|set)[^\n]{1,200})
            | secret\ set\ [^\n|;&]{1,128}?\ (--body|-b|--value)[ ]
            | (echo|printf)\ (-n\ )?(?=[^|\n]{1,128}\|[^|\n]{0,128}(--password-stdin|--with-token|sudo\ -S|chpasswd))
            | (auth\ ?=\ ?|BasicAuth|Credentials?|\.login)\(\\{0,8}["'][^,\n]{1,64},\ ?(?=\\{0,8}["'])
            """,
        Options
    )]
    private static partial Regex Statement { get; }

    // A line that holds only a name and several words. It is a passphrase if at most one of the words belongs in a sentence.
    [GeneratedRegex("""(?m)(?i:pass(word|phrase))(?<=(^|")\ {0,8}\w{8,10}):\ (?<value>[a-z]{3,16}(\ [a-z]{3,16}){3,11})(?=\r?$|")""", Options)]
    private static partial Regex Passphrase { get; }

    // A word that is shaped like a password, in a clause about logging in.
    [GeneratedRegex(
        """
            \b((?i:passwor[dt]|passwd|pw|log\ ?in|sign\ in|credentials?|creds|sqlplus|user(name)?(?=[: ]))|AUTH)\b((?!\.\ )[^\n"\[|;]){0,48}?[ :/,'`(]
            (?<!(-u|--user(name)?|(?i:user(name)?:?|as))\ ?['`]?|/\w{1,32}/|//)
            (?=[\w!@#$%^&*]{0,32}?([A-Za-z][0-9]{1,8}[!#$%^&*]|[a-z][!#$%^&*][0-9]) | [A-Za-z]{0,16}[G-Zg-z][01345][a-z]{3}
              | (?<=(?i:passw|pw|cred).{1,60}|[:/]\ ?)[A-Z][a-z]{3,16}[0-9]{3} | [A-Za-z]{0,16}[G-Zg-z][01345][a-z]{1,2}[0-9])
            (?<value>(?>[A-Za-z0-9!@#$%^&*]{6,64}))(?![\w/=(-]|\.\w)
            """,
        Options
    )]
    private static partial Regex NearbyPassword { get; }

    [GeneratedRegex(
        $$"""
            ^( \$[{(] | \$env: | \#?\{[{\w] | < | \{?\[redacted | %\( | [\s),] | (~|\.\.?|/[a-z]+|/Users)/ | [A-Za-z]:(\\|$) | [a-z]+:// | arn:
             | (env|file): | id= | `` | (?i:your[-_ ]) )
            | ^( \$([A-Z_][A-Z0-9_]*|[A-Z]?[a-z_]+|(?=.*{{SourceCode.VariableWord}})[A-Za-z_]+|[0-9])
               | %\w+% | %(s|[0-9A-F]{2}) | \W+ | [xX]{3,} | [\w-]{0,12}(\.\.\.?|…|\*{3,}|[-_]x{3,})
               | \[[A-Za-z_ -]+\]? | [A-Z]+(_[A-Z]+)+ | \*+REDACTED\*+
               | [0-9]{1,3} | [0-9.]+(:[0-9]+)+ | 0x[0-9a-fA-F]{40} | [\w./-]+\.(pem|key|json|txt|ya?ml|env|p12) | SECRET
               | (?i:true|false|null|nil|none|undefined|yes|no|on|off|str(ing)?|bool(ean)?|redacted|value|pass(word)?|pwd?|token|user(name)?|(api)?key) )$
            """,
        Options
    )]
    private static partial Regex Placeholder { get; }

    // A template, a format string or a regular expression.
    [GeneratedRegex(@"\$\{ | \{[0-9]\} | %Y-?%m | \(\?: | \\[dws][+*] | (a-z|A-Z)[\]_aA0]", Options)]
    private static partial Regex Pattern { get; }

    // Words in camel case that are not the name of a variable.
    [GeneratedRegex($$"""^(?!.*{{SourceCode.VariableWord}})[a-z]{3,}([A-Z][a-z]{2,})+$""", Options)]
    private static partial Regex CamelCase { get; }

    // The text before a hole is a label, as in "Bearer {token}" or "sk-{id}".
    [GeneratedRegex(@"^([^{]{0,5}|[^{]*[-_.+]|[^{]*[\s/:=][^{]*)\{", Options)]
    private static partial Regex Template { get; }

    [GeneratedRegex(@"[0-9] | \w[!@#$%^&*+] | [a-z][A-Z]{2,8}[a-z] | ([A-Z][a-z]{1,2}){3}[A-Z] | [a-z]{20}", Options)]
    private static partial Regex Mixed { get; }

    [GeneratedRegex("^[a-z]+[0-9]{0,2}([-_/.]([a-z]+[0-9]{0,2}|[0-9]+))+$", Options)]
    private static partial Regex ResourceName { get; }

    [GeneratedRegex(@"^[A-Za-z][a-z-]*\][(\[:]", Options)]
    private static partial Regex LabelEnd { get; }

    // A document, an anchor, or a path of words.
    [GeneratedRegex(@"^( [\w./-]+\.(html?|mdx?|rst|pdf)(\#|$) | (\#|([a-z-]*/)+\#?)([a-z]+[0-9]{0,2}([-_/\#]|$))+$ )", Options)]
    private static partial Regex LinkTarget { get; }

    // The words that follow "password" or an option in a sentence about it.
    [GeneratedRegex(
        """
            (?i)^( ([a-z0-9]+-)?(?-i:[A-Z]?[a-z]+|[A-Z]+)(?<=[a-z]{2})(ed|ing|ly|[ai]ble|ive|ory|ary|ional|less|tion|ment) | [0-9]+[-+][a-z]*
              | (sha|md|base|argon|pbkdf|utf|oauth|[hr]s|aes|e[ir][cp]|rfc|latin)-?[0-9]+([a-z]{0,2}|url[a-z]*)
              | scram-sha-[0-9]+ | (cram|digest)-md5 | [bs]crypt
              | (?<word>an?|and|are|as|at|but|by|can|does|for|from|has|if|in|instead|into|is|it|may|must|not|of|or|should|so|than|that|the|then|to
              | was|when|which|will|with(out)?|because|before|after|via|here|there|only|also|still|always|never|alone|followed|using|failed
              | (flag|option|parameter|argument|prompt|ask|need|require|expect|take|leak|print|warn|expose|show|put|fail|work|mean|read|end|hang
                |give|leave|use)s?
              | wrong|(in)?(correct|valid|secure)|right|empty|blank|(un|re)?set|sent|kept|shown|hidden|given|written|lost|weak|strong|long|short|fine
              | ok|bad|stale|random|unique|(un)?(known|safe)|different|present|absent|plain(text)?|public|private
              | (read|write|per|one|single|non)-[a-z]+) )[.:!?]?$
            """,
        Options
    )]
    private static partial Regex Prose { get; }

    [GeneratedRegex(@"(?i)\b(password|key|secret|must|required)\ | \ (password|key|secret|must|required)\b", Options)]
    private static partial Regex Message { get; }

    [GeneratedRegex("""\G(?!\ (\\{0,8}["'“‘«])?\w) | \G\ (and|for|on|in|until|but|so|if|when|now)\b""", Options)]
    private static partial Regex ClauseEnd { get; }
}
