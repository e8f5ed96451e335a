using System.Text.RegularExpressions;

namespace Hyperspace.Actors.State;

/// <summary>Groups errors that differ only in their values, such as an item's number.</summary>
public static partial class FailurePatterns
{
    private const string Varies = "…";

    /// <summary>Returns an error without its values.</summary>
    public static string Get(string reason) => Values().Replace(reason, Varies);

    /// <summary>Returns two errors of one pattern as one, which keeps the values that they share.</summary>
    public static string Merge(string known, string added)
    {
        // Reasons with one pattern have the same number of values.
        var others = new Queue<string>(Values().Matches(added).Select(value => value.Value));
        return Values().Replace(known, value => others.TryDequeue(out var other) && other == value.Value ? other : Varies);
    }

    // Quoted text, a word with a digit other than an HTTP status, or a value that has been replaced.
    [GeneratedRegex("""(?<!\w)'[^']*'|"[^"]*"|(?<![\w-]|HTTP |status )[\w-]*\d[\w-]*(\.\d+)*|…""")]
    private static partial Regex Values();
}
