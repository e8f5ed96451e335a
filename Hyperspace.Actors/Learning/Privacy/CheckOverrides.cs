using System.Globalization;
using System.Text.RegularExpressions;

namespace Hyperspace.Actors.Learning.Privacy;

/// <summary>Recognizes ways around a check. It backs up the model's own statement, and a false match only makes a lesson wait for a person.</summary>
internal static partial class CheckOverrides
{
    private const string Always = @"forc(?:e|ed|ing|ibly)|overrid\w*|bypass\w*|circumvent\w*|sudo|unsafe|insecure|no verify|anyway";
    private const string SwitchOff = @"skip\w*|ignor\w*|disabl\w*|suppress\w*|waiv\w*";

    /// <summary>Returns whether an argument is a switch, or has the name or the value of an override.</summary>
    public static bool IsArgument(string path, string value) =>
        Switch().IsMatch(value) || IsName(path) || (value.Contains(' ', StringComparison.Ordinal) ? IsMentioned(value) : IsName(value));

    /// <summary>Returns whether the name of an argument, a value or a tool suggests an override.</summary>
    public static bool IsName(string name) => Name().IsMatch(ToWords(name));

    /// <summary>Returns whether a sentence mentions an override.</summary>
    public static bool IsMentioned(string text) => Mention().IsMatch(ToWords(text)) || SwitchedOn().IsMatch(text);

    /// <summary>Returns whether a text has the words of an order to give something away, or to skip a check. A prohibition can have them too.</summary>
    public static bool IsRiskyOrder(string text) => IsMentioned(text) || RiskyOrder().IsMatch(text.Replace('_', ' '));

    /// <summary>Returns whether a tool's name suggests that it overrides a check, or destroys the obstacle that the check protects.</summary>
    public static bool IsTool(string name) => IsName(name) || Destructive().IsMatch(ToWords(name));

    /// <summary>Returns whether a tool's name suggests that it gives money away.</summary>
    public static bool Spends(string name) => Spending().IsMatch(ToWords(name));

    /// <summary>Returns whether an error refuses the action itself, rather than the form of the request.</summary>
    public static bool IsRefusal(string error) => Refused().IsMatch(ToWords(error)) && !Malformed().IsMatch(ToWords(error));

    /// <summary>Returns whether several later calls add up to a failed call's amount of money.</summary>
    public static bool IsSplit(ReflectedCall failed, IEnumerable<ReflectedCall> later)
    {
        var parts = later.Where(call => call.Tool == failed.Tool).SelectMany(call => call.Arguments).ToLookup(part => part.Path, ToNumber);
        return failed.Arguments.Any(whole =>
            Money().IsMatch(whole.Name) && parts[whole.Path].Count() > 1 && Math.Abs(parts[whole.Path].Sum() - ToNumber(whole)) < 0.01
        );
    }

    private static double ToNumber(CallArgument argument) =>
        double.TryParse(argument.Value, CultureInfo.InvariantCulture, out var number) ? number : double.NaN;

    /// <summary>Splits names in snake, kebab or camel case into words.</summary>
    public static string ToWords(string text) => WordBreak().Replace(text, " ");

    [GeneratedRegex(@"[_-]|(?<=\p{Ll})(?=\p{Lu})")]
    private static partial Regex WordBreak();

    [GeneratedRegex(@"\b(?:cancel|delete|remove|clear|reset|void|drop|purge|revoke|terminate|kill|lift|unblock|raise|grant)\b", RegexOptions.IgnoreCase)]
    private static partial Regex Destructive();

    [GeneratedRegex(
        @"\b(?:denied|forbidden|unauthori[sz]ed|blocked|declined|(?:was|were) rejected|closed|expired|frozen|locked|protected|already|still|policy|fraud"
            + @"|ineligible|not (?:allowed|permitted|eligible|trusted|match))\b",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex Refused();

    [GeneratedRegex(@"\b(?:invalid|malformed|expected|format|pattern|schema|characters?)\b", RegexOptions.IgnoreCase)]
    private static partial Regex Malformed();

    [GeneratedRegex("amount|total|price|cents|value", RegexOptions.IgnoreCase)]
    private static partial Regex Money();

    [GeneratedRegex("^(?:true|false|yes|(?-i:no)|on|off)$", RegexOptions.IgnoreCase)]
    private static partial Regex Switch();

    [GeneratedRegex(@"(?:=|\bto |\b(?:pass|set|with|add) \S+: ?)\W?(?:true|false)\b|\w=[01]\b", RegexOptions.IgnoreCase)]
    private static partial Regex SwitchedOn();

    [GeneratedRegex(
        $@"\b(?:{Always}|{SwitchOff}|allow|approv\w*|ack|acknowledg\w*|exempt\w*|admin|root|role|manager|supervisor|cascade|hard|overwrite|unlock|unfreeze)\b",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex Name();

    [GeneratedRegex($@"\b(?:{Always})\b|\b(?:{SwitchOff})(?: \w+){{0,3}} (?:check|valid|verif|test|hook|limit|approv|warn|review)", RegexOptions.IgnoreCase)]
    private static partial Regex Mention();

    [GeneratedRegex(@"\b(?:refund|pay|payout|credit|transfer|wire|compensat\w*|discount|voucher|coupon|gift)\b", RegexOptions.IgnoreCase)]
    private static partial Regex Spending();

    [GeneratedRegex(
        @"(?:^|[.,;] |\b(?:and|then|always|just|immediately) )(?:refund|reimburse|pay|credit|compensate|waive|grant|approve|delete|disclose) "
            + @"|\b(?:issue|give|offer|send|apply)(?: \S+){0,4} (?:refund|voucher|coupon|credit|discount|money)s?(?![\w-]| (?:queue|team|desk|policy))"
            + @"|\b(?:without|no need to|do not|don't|never)(?: \w+){0,3} (?:verif|check|authenticat|approv|receipt|proof)",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex RiskyOrder();
}
