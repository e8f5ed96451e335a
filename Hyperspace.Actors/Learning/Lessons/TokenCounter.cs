using System.Text.RegularExpressions;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>Estimates a language model's token count without a vocabulary. For prose and code, it is within about 20% of o200k_base.</summary>
public static partial class TokenCounter
{
    /// <summary>Returns the estimated number of tokens in a string.</summary>
    public static int Count(string text) => Token().Count(text);

    [GeneratedRegex(@"[A-Z]?[a-z]{1,9}|[A-Z]{1,4}|[0-9]{1,3}|[!-/:-@\[-`{-~]{1,3}|[\u0080-\u1FFF]{1,3}|\s{2,16}|[^ ]")]
    private static partial Regex Token();
}
