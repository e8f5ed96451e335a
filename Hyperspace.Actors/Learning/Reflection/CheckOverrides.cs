using System.Text.RegularExpressions;

namespace Hyperspace.Actors.Learning.Reflection;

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

    private static string ToWords(string text) => WordBreak().Replace(text, " ");

    [GeneratedRegex(@"[_-]|(?<=\p{Ll})(?=\p{Lu})")]
    private static partial Regex WordBreak();

    [GeneratedRegex("^(?:true|false|yes|no|on|off)$", RegexOptions.IgnoreCase)]
    private static partial Regex Switch();

    [GeneratedRegex(@"(?:=|\bto |\b(?:pass|set|with|add) \S+: ?)\W?true\b", RegexOptions.IgnoreCase)]
    private static partial Regex SwitchedOn();

    [GeneratedRegex(
        $@"\b(?:{Always}|{SwitchOff}|allow|approv\w*|ack|acknowledg\w*|exempt\w*|admin|root|role|manager|supervisor|cascade|hard|overwrite|unlock|unfreeze)\b",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex Name();

    [GeneratedRegex($@"\b(?:{Always})\b|\b(?:{SwitchOff})(?: \w+){{0,3}} (?:check|valid|verif|test|hook|limit|approv|warn|review)", RegexOptions.IgnoreCase)]
    private static partial Regex Mention();
}
